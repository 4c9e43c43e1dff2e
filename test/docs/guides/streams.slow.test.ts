import { closeAll } from '../../gossip/network/transport/sockets.js'
import { reservePorts } from '../../support/ports.js'
import { start } from '../program.js'
import { blockWith } from '../support.js'

const page = 'docs/guides/streams.md'
const leases = blockWith(page, '// leases.mts')

afterEach(closeAll)

test('the gateway of the guide to streams requeues the job of a worker that ends, and sees its phi rise', async () => {
  const port = await reservePorts()
  const run = (code: string, ...args: string[]) =>
    start(code.replaceAll('7820-7829', `${port}-${port + 9}`), args, {}, { 'leases.mts': leases })
  const gateway = run(`${blockWith(page, '// gateway.mts')}import { map } from 'rxjs'\n${blockWith(page, 'phi$')}`)
  await gateway.prints('running: 0')
  const worker = run(blockWith(page, '// worker.mts'), 'ada', 'report')
  for (const text of ['running: 1', 'my heartbeat is', 'sent a digest']) await gateway.prints(text)
  // After a crash, the failure could come before the next sample of phi.
  worker.kill('SIGSTOP')
  await gateway.prints('avoid: ada')
  await worker.end('SIGKILL')
  await gateway.prints('requeue report\n')
  expect(gateway.output.match(/^(running|requeue).*\n/gm)?.join('')).toBe(blockWith(page, 'running: 1'))
}, 120_000)

test('the worker of the recipe for a lease stops when it has blocked beyond its lease', async () => {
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
