import { tap } from 'rxjs'
import { TestScheduler } from 'rxjs/testing'
import { PauseDetector } from '../../src/lib/pause-detector.js'

// m: a step after a received message, w: a step that a local write causes. The first tick is 5 s late.
test.each([
  ['are a pause if nothing else happens', '                ', '6s p'],
  ['are no pause while the node receives messages', '      2s m 2s m', ''],
  ['are a pause although the blocking code writes', '      w 2s w 2s w', '6s p'],
  ['are a pause that the first message after it reveals', '5s m', '5s p'],
])('late ticks %s', (_, steps, expected) => {
  const scheduler = new TestScheduler((actual, wanted) => expect(actual).toEqual(wanted))
  scheduler.run(({ hot, expectObservable }) => {
    const received = { messages: 0 }
    const steps$ = hot(steps).pipe(
      tap((step) => {
        if (step === 'm') received.messages += 1
      }),
    )
    const clock = () => ({ monotonicMs: scheduler.now(), wallMs: scheduler.now() })
    const { pauses$ } = new PauseDetector({ ticks$: hot('6s t'), steps$, trafficCounter: { received } }, clock)
    expectObservable(pauses$).toBe(expected, { p: 0 })
  })
})
