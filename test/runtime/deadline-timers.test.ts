import { type Observable, Subject, tap } from 'rxjs'
import { phiEvaluations, wakeUps } from '../../src/runtime/timers.js'
import { inVirtualTime, type VirtualTime } from '../support/virtual-time.js'

describe.each([
  ['wakeUps', wakeUps, 'wake'],
  ['phiEvaluations', phiEvaluations, 'evaluation'],
] as const)('%s', (_name, scheduled, kind) => {
  const w = { kind }
  const wakesOf = (time: VirtualTime, times$: Observable<number>, monotonicMs = () => time.scheduler.now()) =>
    scheduled(times$, monotonicMs, time.scheduler)

  test('emits at the deadline', () =>
    inVirtualTime((time) => {
      const times = time.hot('-a--------', { a: 6 })
      const expected = '      ------w---'
      time.expectObservable(wakesOf(time, times)).toBe(expected, { w })
    }))

  test('a new deadline replaces the earlier one', () =>
    inVirtualTime((time) => {
      //                       sooner   later
      const times = time.hot('a-b-----c-d------', { a: 9, b: 5, c: 12, d: 14 })
      const expected = '      -----w--------w--'
      time.expectObservable(wakesOf(time, times)).toBe(expected, { w })
    }))

  test('Infinity cancels the timer', () =>
    inVirtualTime((time) => {
      const times = time.hot('a--n------', { a: 6, n: Infinity })
      const expected = '      ----------'
      time.expectObservable(wakesOf(time, times)).toBe(expected, { w })
    }))

  test('a repeated deadline does not restart the timer', () =>
    inVirtualTime((time) => {
      const times = time.hot('a-a-a-----', { a: 6 })
      const expected = '      ------w---'
      time.expectObservable(wakesOf(time, times)).toBe(expected, { w })
    }))

  test('a past deadline fires at once', () =>
    inVirtualTime((time) => {
      const times = time.hot('----a---', { a: 2 })
      const expected = '      ----w---'
      time.expectObservable(wakesOf(time, times)).toBe(expected, { w })
    }))

  test('-Infinity fires at once', () =>
    inVirtualTime((time) => {
      const times = time.hot('-----a---', { a: -Infinity })
      const expected = '      -----w---'
      time.expectObservable(wakesOf(time, times)).toBe(expected, { w })
    }))

  test('emits once for each of several deadlines', () =>
    inVirtualTime((time) => {
      //                       3 ms   7 ms       nothing
      const times = time.hot('a-----b-----n----', { a: 3, b: 7, n: Infinity })
      const expected = '      ---w---w---------'
      time.expectObservable(wakesOf(time, times)).toBe(expected, { w })
    }))

  test('a deadline can move in both directions', () =>
    inVirtualTime((time) => {
      //                       put off  brought forward
      const times = time.hot('a-b------c-d-----', { a: 3, b: 5, c: 20, d: 13 })
      const expected = '      -----w-------w---'
      time.expectObservable(wakesOf(time, times)).toBe(expected, { w })
    }))

  test('rounds fractions of a millisecond up', () =>
    inVirtualTime((time) => {
      const times = time.hot('a-------', { a: 4.2 })
      const expected = '      -----w--'
      time.expectObservable(wakesOf(time, times)).toBe(expected, { w })
    }))

  test('reads deadlines on the monotonic clock, not on the scheduler', () =>
    inVirtualTime((time) => {
      const times = time.hot('--a-----', { a: 7_000_005 })
      const expected = '      -----w--'
      time.expectObservable(wakesOf(time, times, () => 7_000_000 + time.scheduler.now())).toBe(expected, { w })
    }))

  test('completes after the source has completed and the last deadline has passed', () =>
    inVirtualTime((time) => {
      const times = time.hot('a-|', { a: 5 })
      const subs = '          ^-!'
      const expected = '      -----(w|)'
      time.expectObservable(wakesOf(time, times)).toBe(expected, { w })
      time.expectSubscriptions(times.subscriptions).toBe(subs)
    }))

  test('ends with a source that ends while nothing is due', () =>
    inVirtualTime((time) => {
      const times = time.hot('a----|', { a: 2 })
      const expected = '      --w--|'
      time.expectObservable(wakesOf(time, times)).toBe(expected, { w })
    }))

  test('waits for a last deadline that the subscriber sets', () =>
    inVirtualTime((time) => {
      const times = new Subject<number>()
      const wakes = wakesOf(time, times).pipe(
        tap(() => {
          times.next(6)
          times.complete()
        }),
      )
      const begin = '   a-----'
      const expected = '---w--(w|)'
      time.hot(begin).subscribe(() => times.next(3))
      time.expectObservable(wakes).toBe(expected, { w })
    }))

  test('an error of the source cancels the timer', () =>
    inVirtualTime((time) => {
      const times = time.hot('a--#----', { a: 5 })
      const expected = '      ---#----'
      time.expectObservable(wakesOf(time, times)).toBe(expected, { w })
    }))

  test('a timer that comes early is waited for once more', () =>
    inVirtualTime((time) => {
      //                       3 ms by the clock, which takes twice as long as the timers
      const times = time.hot('a---------', { a: 3 })
      const expected = '      ------w---'
      time.expectObservable(wakesOf(time, times, () => time.scheduler.now() / 2)).toBe(expected, { w })
    }))

  test('unsubscribing cancels the timer', () =>
    inVirtualTime((time) => {
      const times = time.hot('a-------', { a: 5 })
      const subs = '          ^--!    '
      const expected = '      --------'
      time.expectObservable(wakesOf(time, times), subs).toBe(expected, { w })
      time.expectSubscriptions(times.subscriptions).toBe(subs)
    }))
})
