import { take } from 'rxjs'
import { heartbeatTicks } from '../../src/runtime/timers.js'
import { inVirtualTime } from '../support/virtual-time.js'

const h = { kind: 'heartbeat' }

describe('heartbeatTicks', () => {
  test('emits a tick at the end of each interval, until unsubscribed', () =>
    inVirtualTime(({ expectObservable, scheduler }) => {
      const unsub = '   ^--------------!'
      const expected = '----h---h---h---'
      expectObservable(heartbeatTicks(4, scheduler), unsub).toBe(expected, { h })
    }))

  test('each subscription starts its own timer', () =>
    inVirtualTime(({ expectObservable, scheduler }) => {
      const ticks$ = heartbeatTicks(4, scheduler)
      const unsub = '       ^---------!'
      const expected = '    ----h---h--'
      const lateUnsub = '   ---^--------!'
      const lateExpected = '-------h---h-'
      expectObservable(ticks$, unsub).toBe(expected, { h })
      expectObservable(ticks$, lateUnsub).toBe(lateExpected, { h })
    }))

  test('the ticks have no jitter', () =>
    inVirtualTime(({ expectObservable, scheduler }) => {
      const expected = '1s h 999ms h 999ms (h|)'
      expectObservable(heartbeatTicks(1000, scheduler).pipe(take(3))).toBe(expected, { h })
    }))
})
