import { closeAll } from '../../gossip/network/transport/sockets.js'
import { reservePorts } from '../../support/ports.js'
import { start } from '../program.js'
import { blockWith } from '../support.js'

const page = 'docs/guides/scheduled-jobs.md'

afterEach(closeAll)

const runIdsIn = (text: string): string[] => text.match(/report@[\dT:.-]+Z/g) ?? []

/** Returns the guide's code block that contains `text`, with a real run id substituted. */
const printed = (text: string, runId = '') => blockWith(page, text).replace(/report@[\dT:.-]+Z/g, runId)

test('jobs guide: if the process sending the report crashes, the other process retries it', async () => {
  const port = await reservePorts()
  const code = blockWith(page, '// report.mjs')
    .replaceAll('7820-7829', `${port}-${port + 9}`)
    .replace('*/10 * * * * *', '*/5 * * * * *')
  const startProcess = async (name: string) => {
    const program = start(code, [name])
    await program.prints(`${name} is ready\n`)
    return program
  }

  const bob = await startProcess('bob')
  const ada = await startProcess('ada')

  // Wait for one run to finish and the next to start, so that the crash interrupts a run.
  const sentCount = bob.output.match(/^sent /gm)?.length ?? 0
  await bob.prints(new RegExp(`(^sent [^]*){${sentCount + 1}}^sending .*\n`, 'm'))
  expect(ada.output).not.toContain('sending')
  await bob.end('SIGKILL')
  const runIds = runIdsIn(bob.output)
  expect(bob.output).toContain(`sending ${runIds[0]}, attempt 1\nsent ${runIds[0]}\n`)

  const interruptedId = runIds.at(-1)
  // The warning goes to stderr, so the two lines may arrive in either order.
  for (const line of printed('job-repeated', interruptedId).trim().split('\n')) await ada.prints(line)
  expect(ada.output).not.toContain('sent ')
  expect(await ada.end('SIGINT')).toEqual({ exitCode: 0 })
  await ada.prints(`sent ${interruptedId}\n`)
}, 120_000)
