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
