import type { MembershipEvent } from 'grapevine-rx'
import { type TopMember, TopView } from '../../../../src/tools/cli/commands/top-view.js'
import { formatAge, formatNextRun } from '../../../../src/features/common/words.js'

const memberOf = (name: string, rest?: Partial<TopMember>): TopMember => ({
  name,
  address: '10.0.0.1:9000',
  status: name === 'cem' ? 'failed' : 'alive',
  isReady: true,
  isDraining: false,
  roles: [],
  zone: '10.0.0.1',
  uptimeMs: 5000,
  values: {},
  share: undefined,
  ...rest,
})
const nowMs = 1_000_000
const screenOf = (view: TopView, members: readonly TopMember[], width = 34, height = 6): string[] =>
  view.lines(members, { width, height }, nowMs).map((line) => line.trimEnd())
const newView = (silentForMs = 0) => new TopView('shop', { sourceName: 'ada', silentForMs }, false)

test('`top` lists failed members first, truncates long lines, and stops scrolling at the last member', () => {
  const members = ['ada', 'bob', 'cem', 'dan'].map((name) => memberOf(name, { values: { 'a\n': 'x'.repeat(50) } }))
  const view = newView()
  expect(screenOf(view, members)).toEqual([
    'shop: 1 failed, 3 ready, as seen …',
    'NAME  STATUS  UPTIME  VALUES',
    'cem   failed  5 s     a\\n="xxxxxx…',
    'ada   ready   5 s     a\\n="xxxxxx…',
    'bob   ready   5 s     a\\n="xxxxxx…',
    'q quit  ↑↓ scroll  1-3 of 4',
  ])
  view.scroll('pagedown')
  expect(screenOf(view, members).at(-1)).toContain('2-4 of 4')
  expect(view.visibleNames).toEqual(['ada', 'bob', 'dan'])
})

test('`top` shows why a member stands down, with control characters escaped', () => {
  const ada = memberOf('ada', { isReady: false, isDraining: true, standDowns: ['\u001b[2J', 'database'] })
  expect(screenOf(newView(), [ada, memberOf('bob')], 60).slice(0, 3)).toEqual([
    'shop: 1 standing-down, 1 ready, as seen by ada',
    expect.stringMatching(/^NAME +STATUS/),
    'ada   standing down: \\u001b[2J, database  5 s',
  ])
})

test("`top` shows a member's zone unless it's the same as the host", () => {
  const screen = screenOf(newView(), [memberOf('ada', { zone: 'east' }), memberOf('bob')])
  expect(screen.slice(1, 4)).toEqual([
    'NAME  ZONE  STATUS  UPTIME',
    'ada   east  ready   5 s',
    'bob         ready   5 s',
  ])
})

test('`top` computes rates from two samples, omits them for an unresponsive member, and lists failed jobs first', () => {
  const view = newView()
  const figures = { atMs: 0, lagMs: 1500, messages: 100, requests: 10, errors: 3, relayedPeers: 1 }
  for (const name of ['ada', 'bob']) view.setFigures(name, figures)
  view.setFigures('ada', { ...figures, atMs: 2000, messages: 300, requests: 50 })
  view.setFigures('bob', undefined)
  const lastRun = { scheduledAt: new Date(nowMs - 3000), attempt: 1, node: 'bob', error: 'no\ndisk' }
  view.jobs = [
    { name: 'report', kind: 'schedule', nextRunAt: new Date(nowMs - 200), lastRun: undefined },
    { name: 'backup', kind: 'schedule', nextRunAt: new Date(nowMs + 7000), lastRun: { ...lastRun, state: 'failed' } },
  ]
  const screen = screenOf(view, [memberOf('ada', { share: '100 %' }), memberOf('bob', { isDraining: true })], 100, 12)
  expect(screen.filter(Boolean)).toEqual([
    'shop: 1 draining, 1 ready, as seen by ada',
    'NAME  STATUS    UPTIME  LAG    MSG/S  REQ/S  ERRORS  RELAYED  OWNS',
    'bob   draining  5 s',
    'ada   ready     5 s     1.5 s  100    20     3       1        100 %',
    'JOB     NEXT RUN  LAST RUN',
    'backup  in 7 s    failed 3 s ago on bob: no\\ndisk',
    'report  due now   none yet',
    'q quit',
  ])
})

test('`top` shows the last five events, newest first', () => {
  const view = newView()
  for (const peer of 'abcdef') view.add({ kind: 'joined', peer } as MembershipEvent)
  const events = screenOf(view, [], 34, 40).filter((line) => line.endsWith('joined'))
  expect(events.map((line) => line.split(' ').at(-2))).toEqual(['f', 'e', 'd', 'c', 'b'])
})

test('`top` says when its view is out of date', () => {
  expect(screenOf(newView(9000), [])[0]).toBe('shop: no answer for 9 s')
})

test('formatNextRun and formatAge print "due now" and "just now" instead of zero or negative times', () => {
  const texts = [17_000, 400, -400, -9000, -30_000].map(formatNextRun)
  expect(texts).toEqual(['in 17 s', 'due now', 'due now', 'due now', '30 s overdue'])
  expect([-300, 400, 3000].map(formatAge)).toEqual(['just now', 'just now', '3 s ago'])
})
