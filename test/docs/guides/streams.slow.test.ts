import { closeAll } from '../../gossip/network/transport/sockets.js'
import { reservePorts } from '../../support/ports.js'
import { start } from '../program.js'
import { blockWith } from '../support.js'

afterEach(closeAll)

test('streams guide: a node that watches phi$ avoids a frozen peer', async () => {
  const port = await reservePorts()
  const node = `
    import { createGossip } from 'grapevine-rx'
    const ports = '${port}-${port + 9}'
    const gossip = createGossip({ cluster: 'fleet', name: process.argv[2], port: ports, seeds: '127.0.0.1:' + ports })
    gossip.membership$.subscribe(({ peer, kind }) => console.log(peer, kind))
    await gossip.start()
  `
  const gateway = start(node + blockWith('docs/guides/streams.md', 'phi$'), ['gateway'])
  const worker = start(node, ['ada'])
  for (const text of ['ada joined', 'my heartbeat is', 'sent a digest']) await gateway.prints(text)
  // Freeze the worker instead of killing it, because a crash could be detected before phi is next sampled.
  worker.kill('SIGSTOP')
  await expect(gateway.prints('avoid: ada')).resolves.toContain('avoid: ada')
}, 120_000)

test('lease recipe: a worker abandons its job after blocking for longer than its lease', async () => {
  const recipe = blockWith('docs/guides/recipes.md', '// run-with-lease.mts').replace('10_000', '2000')
  const program = `
    import { createGossip } from 'grapevine-rx'
    import { tap, timer } from 'rxjs'
    import { runWithLease } from './run-with-lease.mjs'
    const gossip = createGossip({ cluster: 'fleet' })
    await gossip.start()
    runWithLease(gossip, 'report', timer(0, 500).pipe(tap({
      next: (step) => step === 1 && Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3000),
      unsubscribe: () => console.log('stopped early'),
    })))`
  const worker = start(program, [], {}, { 'run-with-lease.mts': recipe })
  await worker.prints('stopped early')
  expect(worker.output).toContain('stopped early')
}, 120_000)
