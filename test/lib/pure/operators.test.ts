import { identity, map, range, tap, take } from 'rxjs'
import { exhaustMapBy, filterMap, mapToMany, paced, whenDue } from '../../../src/lib/pure/operators.js'
import { inVirtualTime } from '../../support/virtual-time.js'

test('`exhaustMapBy` ignores a value while the inner stream for its key is active', () =>
  inVirtualTime(({ hot, cold, expectObservable }) => {
    const source = '  a-b-a---a-------|'
    const inner = '   -----(x|)        '
    const expected = '-----a-b-----a--|'
    const project = (key: string) => cold(inner, { x: key })
    expectObservable(hot(source).pipe(exhaustMapBy(identity, project))).toBe(expected)
  }))

test.each([
  ['filterMap', filterMap((value: number) => value)],
  ['mapToMany', mapToMany((value: number) => [value, value])],
])('`%s` stops a synchronous source when its subscriber unsubscribes', (_, operator) => {
  const produced: number[] = []
  const source$ = range(1, 5).pipe(tap((value) => produced.push(value)))
  source$.pipe(operator, take(1)).subscribe()
  expect(produced).toEqual([1])
})

// Each digit is a trigger that adds that many units of work. Each `t` is a turn, which does one unit.
describe('`paced` with a 1 ms delay and a 4 ms pause', () => {
  // prettier-ignore
  it.each([
    ['takes one turn for one trigger',
      '1---------------|',
      '-t--------------|'],
    ['holds a trigger until the pause ends',
      '1-1-------------|',
      '-t---t----------|'],
    ['keeps taking turns while there is work left',
      '3---------------|',
      '-t---t---t------|'],
    ['applies the delay again after an idle pause',
      '1-----1---------|',
      '-t-----t--------|'],
    ['takes no turns if there is no work',
      '0---------------|',
      '----------------|'],
  ])('%s', (_, triggers, turns) =>
    inVirtualTime(({ hot, scheduler, expectObservable }) => {
      let work = 0
      const turns$ = hot(triggers).pipe(
        tap((added) => { work += Number(added) }),
        paced({ delayMs: 1, pauseMs: () => 4, hasWork: () => work > 0 }, scheduler),
        tap(() => { work -= 1 }),
        map(() => 't'),
      )
      expectObservable(turns$).toBe(turns)
    }))
})

test('`paced` lets time pass between turns even if the pause is 0', () =>
  inVirtualTime(({ hot, scheduler, expectObservable }) => {
    const turns$ = hot('t').pipe(paced({ delayMs: 0, pauseMs: () => 0, hasWork: () => true }, scheduler))
    expectObservable(turns$.pipe(take(3))).toBe('tt(t|)', { t: 0 })
  }))

test('`whenDue` emits at the earliest due time that it has seen, unless `Infinity` cancels it', () =>
  inVirtualTime(({ hot, expectObservable, scheduler }) => {
    const times = '   847--9-n---'
    const expected = '----x------'
    let dueMs = Infinity
    const triggers$ = hot(times).pipe(
      tap((time) => {
        dueMs = time === 'n' ? Infinity : Number(time)
      }),
    )
    expectObservable(triggers$.pipe(whenDue(() => dueMs, scheduler))).toBe(expected, { x: 0 })
  }))
