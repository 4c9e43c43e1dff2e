import { DelayReports } from '../../../../src/gossip/core/wiring/delay-reports.js'
import { record } from '../../../support/virtual-cluster.js'

interface LateInput {
  readonly idleMs: number
  readonly lostMs?: number
  readonly suspendedMs?: number
  readonly runsTimers?: boolean
}

/** Returns the lost time in each report. By default, all the time since the previous input is lost. */
const reportsOf = (inputs: readonly LateInput[]): number[] => {
  const reports = new DelayReports(125)
  const lostTimes = record(reports.delays$, ({ lostMs }) => lostMs)
  let nowMs = 0
  for (const { idleMs, lostMs = idleMs, suspendedMs = 0, runsTimers = false } of inputs) {
    nowMs += idleMs
    reports.note({ idleMs, lostMs, suspendedMs }, nowMs, runsTimers)
  }
  return lostTimes
}

const burst = (length: number): LateInput[] => Array.from({ length }, () => ({ idleMs: 1 }))

test.each<[string, LateInput[], number[]]>([
  ['nothing while the timers are on time', [{ idleMs: 900, lostMs: 0, runsTimers: true }], []],
  [
    'a burst when it starts, once per interval and when it ends',
    [...burst(300), { idleMs: 1, runsTimers: true }],
    [1, 126, 126, 48],
  ],
  ['a pause during a burst immediately', [...burst(10), { idleMs: 500 }], [1, 509]],
  ['a suspension during a burst immediately', [...burst(10), { idleMs: 0, suspendedMs: 5000 }], [1, 9]],
  [
    'a later pause without the rest of a burst whose timer was cancelled',
    [...burst(10), { idleMs: 900, lostMs: 0, runsTimers: true }, { idleMs: 500 }],
    [1, 500],
  ],
])('DelayReports reports %s', (_, inputs, expected) => expect(reportsOf(inputs)).toEqual(expected))
