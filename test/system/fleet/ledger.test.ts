import { Ledger } from './ledger.js'

/**
 * Returns the problems that the ledger finds in a gateway's reports, which are keyed by time. The gateway starts at 1 s
 * and sees the lease of a job whose worker is killed at 10 s.
 */
const problemsOf = (reports: Record<number, string>, blockedUntilMs = 0): string[] => {
  const ledger = new Ledger()
  ledger.record('ada started video', 0)
  ledger.startedMs.set('gateway', 1000)
  ledger.record('gateway saw video ada', 2000)
  ledger.killedMs.set('ada', 10_000)
  ledger.absences.push({ reader: 'gateway', fromMs: 0, toMs: blockedUntilMs })
  for (const [atMs, kind] of Object.entries(reports)) ledger.record(`gateway ${kind} video`, Number(atMs))
  return ledger.problems
}

test('Ledger accepts a timely loss report after a kill, and a late one if the reader was blocked', () => {
  expect(problemsOf({ 13_000: 'lost' })).toEqual([])
  expect(problemsOf({ 21_000: 'lost' }, 20_000)).toEqual([])
})

test.each([
  [{ 9000: 'lost' }, 'healthy job as lost'],
  [{ 13_000: 'lost', 30_000: 'lost' }, 'healthy job as lost'],
  [{ 9000: 'missed', 13_000: 'lost' }, 'dropped the lease'],
  [{ 2000: 'unleased', 13_000: 'lost' }, 'found no lease'],
  [{}, 'did not report'],
  [{ 21_000: 'lost' }, 'did not report'],
  [{ 13_000: 'missed' }, 'did not report'],
])('Ledger flags a problem when a worker is killed at 10 s and the reports are %j', (reports, problem) => {
  expect(problemsOf(reports)).toContainEqual(expect.stringContaining(problem))
})
