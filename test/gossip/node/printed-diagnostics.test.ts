import { ConfigError, createGossip } from '../../../src/gossip/index.js'
import { nodeMetrics } from '../../../src/integrations/metrics/node-metrics.js'
import { createJobs } from '../../../src/features/jobs/index.js'
import { SimulatedCluster } from '../../../src/tools/testing/index.js'

let lines: string[]
beforeEach(() => {
  lines = []
  jest.spyOn(console, 'error').mockImplementation((line: string) => lines.push(line))
})
afterEach(() => jest.restoreAllMocks())

const setUp = () => {
  const time = { monotonicMs: 0, wallMs: 0 }
  const gossip = createGossip({ cluster: 'test' }, { clock: () => time })
  return { time, gossip, library: gossip.namespace('library') }
}

test('a node prints warnings and errors but not info diagnostics, even with metrics enabled', () => {
  const { gossip, library } = setUp()
  nodeMetrics(gossip)
  for (const kind of ['own-pause', 'transport', 'keys'] as const) library.report({ kind, message: 'act' })
  expect(lines).toEqual(['grapevine-rx warning (transport): act', 'grapevine-rx error (keys): act'])
})

test("a node doesn't print diagnostics while the application subscribes to diagnostics$", () => {
  const { gossip, library } = setUp()
  const subscription = gossip.diagnostics$.subscribe()
  library.report({ kind: 'library', message: 'during' })
  subscription.unsubscribe()
  library.report({ kind: 'library', message: 'after' })
  expect(lines).toEqual(['grapevine-rx warning (library): after'])
})

test('a repeated diagnostic is printed once a minute, without suppressing other diagnostics', () => {
  const { time, library } = setUp()
  for (let run = 0; run < 20; run++) library.report({ kind: 'job-failed', key: 'often', message: `run ${run}` })
  library.report({ kind: 'job-failed', key: 'nightly', message: 'run 7' })
  time.monotonicMs = 60_000
  library.report({ kind: 'job-failed', key: 'often', message: 'run 20' })
  expect(lines.map((line) => /run \d+|suppressed \d+/.exec(line)?.[0])).toEqual([
    'run 0',
    'run 7',
    'suppressed 19',
    'run 20',
  ])
})

test('the note about suppressed messages includes their age, since it may be printed days later', () => {
  const { time, library } = setUp()
  for (let run = 0; run < 20; run++) library.report({ kind: 'job-failed', key: 'often', message: `run ${run}` })
  time.monotonicMs = 3 * 86_400_000
  library.report({ kind: 'job-failed', key: 'nightly', message: 'run 7' })
  expect(lines[1]).toContain('suppressed 19 more of these messages in a one-minute window starting 3 days ago')
})

test('a flood of one diagnostic kind prints ten lines, without suppressing other kinds', () => {
  const { library } = setUp()
  for (let i = 0; i < 50; i++) library.report({ kind: 'wrong-cluster', peer: `p${i}`, message: 'flood' })
  library.report({ kind: 'keys', message: 'act' })
  expect(lines.slice(10)).toEqual(['grapevine-rx error (keys): act'])
})

test('a simulated node prints only errors from user code', async () => {
  const cluster = new SimulatedCluster()
  const gossip = cluster.start('a')
  gossip.namespace('library').report({ kind: 'store-failed', message: 'a simulated fault' })
  createJobs(gossip).schedule('report', '* * * * * *', () => Promise.reject(new TypeError('a bug in the report')))
  await cluster.advanceByAsync(8000)
  expect(lines).toContainEqual(expect.stringContaining('a bug in the report'))
  expect(lines.filter((line) => !line.includes('(job-failed)'))).toEqual([])
})

test("a library's diagnostic with an unknown kind or no message doesn't stop the node", () => {
  const { gossip, library } = setUp()
  library.report({ kind: 'stale' as never, message: 'the board is old' })
  expect(() => library.report({ kind: 'library' } as never)).toThrow(ConfigError)
  expect([gossip.status, lines]).toEqual(['idle', ['grapevine-rx warning (library): stale: the board is old']])
})

const forged = 'x\nFORGED\n    at FORGED \u001b\u009b\u2028'
const escaped = String.raw`x\nFORGED\n    at FORGED \u001b\u009b\u2028`

test('control characters in a diagnostic are escaped, both when printed and for subscribers', () => {
  const { gossip, library } = setUp()
  library.report({ kind: 'library', message: forged })
  gossip.diagnostics$.subscribe(({ message }) => lines.push(message))
  library.report({ kind: 'library', message: forged })
  expect(lines).toEqual([`grapevine-rx warning (library): ${escaped}`, escaped])
})

test("a job's name or error message can't inject lines into the printed stack trace", async () => {
  const cluster = new SimulatedCluster()
  const done = createJobs(cluster.start('a')).once(forged, () => Promise.reject(new Error(forged)))
  await cluster.settle(done.catch(() => undefined))
  const [first, ...frames] = lines.join('\n').split('\n')
  expect(first).toContain(`"${escaped}" failed: Error: ${escaped}`)
  expect(frames[0]).toMatch(/^ {4}at .*printed-diagnostics/)
})
