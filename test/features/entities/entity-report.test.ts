import { SimulatedCluster } from 'grapevine-rx/testing'
import { NEVER, of, throwError } from 'rxjs'
import { RequestError } from 'grapevine-rx/messages'
import type { EntityReport, RecordSummary } from '../../../src/features/entities/inspection/entity-status.js'
import { findingsOf } from '../../../src/features/entities/inspection/findings.js'
import { LookUp } from '../../../src/features/entities/inspection/look-up.js'

const contents: RecordSummary = { stateBytes: 1, state: null, timers: [], events: null }
const healthy: EntityReport = {
  type: 'game',
  id: 'x',
  source: 'a',
  owner: 'a',
  loadMs: 0,
  contents,
  queues: [],
  unresponsive: [],
}

const problemsOf = (changes: Partial<EntityReport>) =>
  findingsOf({ ...healthy, ...changes }).filter(({ isProblem }) => isProblem)

test.each<[string, Partial<EntityReport>]>([
  ['Owner: a, which does not answer', { unresponsive: ['a'] }],
  [
    'Timers: finish is quarantined',
    { contents: { ...contents, timers: [{ name: 'finish', dueInMs: -5000, isQuarantined: true }] } },
  ],
  ['No answer: c, d, e, f, g;', { unresponsive: ['c', 'd', 'e', 'f', 'g'] }],
  ['No answer: c, d, e, f, g and 1 more;', { unresponsive: ['c', 'd', 'e', 'f', 'g', 'h'] }],
])('a report has the problem "%s"', (expected, changes) => {
  expect(problemsOf(changes).map(({ label, text }) => `${label}: ${text}`)[0]).toContain(expected)
})

test.each([
  [999, []],
  [1000, ['Store', 'Commands', 'Timers', 'Events']],
])('a wait of %i ms is a problem for %j', (ageMs, labels) => {
  const problems = problemsOf({
    queues: [{ caller: 'a', count: 1, oldest: { name: 'note', ageMs } }],
    loadMs: ageMs,
    contents: {
      ...contents,
      timers: [{ name: 'finish', dueInMs: -ageMs, isQuarantined: false }],
      events: { count: 1, oldest: { kind: 'news', ageMs, failures: 0 } },
    },
  })
  expect(problems.map(({ label }) => label)).toEqual(labels)
})

test('a report lists the oldest queue first, names the members that fail, and waits 3 s for the store', () => {
  const cluster = new SimulatedCluster()
  const queue$ = (caller: string, ageMs: number) => of({ caller, oldest: { ageMs } })
  const error$ = (code: RequestError['code']) =>
    throwError(() => new RequestError('', { code, peer: '', topic: '', isRetrySafe: true }))
  const answers = {
    a: queue$('a', 1),
    b: queue$('b', 2),
    c: error$('NO_HANDLER'),
    d: error$('UNAVAILABLE'),
    e: error$('TIMEOUT'),
  }
  const context = {
    scheduler: cluster.scheduler,
    placement: { ownerOf: () => undefined },
    messages: { peers$: of(['b', 'c', 'd', 'e']), request$: (peer: keyof typeof answers) => answers[peer] },
  }
  const reports: EntityReport[] = []
  new LookUp({ name: 'a' } as never, { load$: () => NEVER } as never, {} as never, context as never)
    .report$('x')
    .subscribe((report) => reports.push(report))
  cluster.advanceBy(2999)
  expect(reports).toEqual([])
  cluster.advanceBy(1)
  expect(reports).toMatchObject([
    { loadMs: null, queues: [{ caller: 'b' }, { caller: 'a' }], unresponsive: ['d', 'e'] },
  ])
})
