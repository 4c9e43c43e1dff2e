import { TestScheduler } from 'rxjs/testing'
import { PauseDetector } from '../../../src/features/common/pause-detector.js'

// Columns: the title, then marble diagrams for the node's steps, its next tick, and the expected pauses.
test.each([
  ['is a pause if nothing else ran in the meantime', '', '3500ms t', '3500ms p'],
  ["isn't a pause if the process was only busy", '2s x', '3500ms t', ''],
  ['is a pause even if another step runs just before it', '3s x', '3500ms t', '3500ms p'],
  ['is a pause if the process was busy for longer than peers tolerate', '2s x 2s x', '4500ms t', '4500ms p'],
])('a late tick %s', (_, steps, ticks, expected) => {
  const scheduler = new TestScheduler((actual, wanted) => expect(actual).toEqual(wanted))
  scheduler.run(({ hot, expectObservable }) => {
    const node = { ticks$: hot(ticks), steps$: hot(steps), settings: { pauseToleranceMs: 4000 } }
    const clock = () => ({ monotonicMs: scheduler.now(), wallMs: scheduler.now() })
    expectObservable(new PauseDetector(node, clock).pauses$).toBe(expected, {
      p: { monotonicMs: 0, wallMs: 0 },
    })
  })
})
