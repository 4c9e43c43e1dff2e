import * as t from 'io-ts'
import { map, type Observable, retry, skip, Subject, switchMap, take, tap, withLatestFrom } from 'rxjs'
import { z } from 'zod'
import type { SharedMap, SharedMapChange } from '../../../src/features/shared-map/index.js'
import type { SimulatedCluster } from '../../../src/tools/testing/index.js'
import { countPerTurn } from '../../support/turns.js'
import { contentOf, MapDeployment } from './support.js'

let deployment: MapDeployment
let cluster: SimulatedCluster

beforeEach(() => {
  deployment = new MapDeployment({ link: { latencyMs: 5 } })
  cluster = deployment.cluster
})

const record = <T>(source$: Observable<T>): T[] => {
  const values: T[] = []
  source$.subscribe((value) => values.push(value))
  return values
}

/** Records what each of the map's streams emits for the key "x". */
const follow = (flags: SharedMap) => ({
  value$: record(flags.value$('x')),
  entries$: record(flags.entries$.pipe(map((all) => all.get('x')))),
  changes$: record(flags.changes$.pipe(map(({ kind, value, previous }) => ({ kind, value, previous })))),
})

/** Sets "x" to 1, and calls `act` after the value's TTL has elapsed but before the map's expiry timer fires. */
const atExpiry = <T>(flags: SharedMap, act: () => T): T => {
  const results: T[] = []
  cluster.scheduler.advanceTo(Math.ceil(cluster.scheduler.now()))
  cluster.scheduler.schedule(() => results.push(act()), 1000)
  flags.set('x', 1, { ttlMs: 1000 })
  cluster.advanceBy(1500)
  return results[0]!
}

describe('shared map streams:', () => {
  it('a subscription made inside another subscriber starts with the current state and gets only later changes', () => {
    const a = deployment.join('a')
    let seen: ReturnType<typeof follow> | undefined
    a.entries$.subscribe()
    a.changes$.pipe(take(1)).subscribe(() => {
      a.set('x', 2)
      a.set('x', 3)
      seen = follow(a)
    })
    a.set('x', 1)
    a.set('x', 4)
    expect(seen).toEqual({ value$: [3, 4], entries$: [3, 4], changes$: [{ kind: 'set', value: 4, previous: 3 }] })
  })

  it('a subscription to entries$ made while handling a change sees that change, even if entries$ is already in use', () => {
    const a = deployment.join('a')
    a.entries$.subscribe()
    const load$ = a.entries$.pipe(take(1))
    const loaded = record(
      a.value$('x').pipe(
        skip(1),
        switchMap(() => load$),
      ),
    )
    for (const revision of [1, 2]) a.set('x', revision)
    expect(loaded.map((all) => all.get('x'))).toEqual([1, 2])
  })

  it('a subscriber that writes from its first callback gets that write after the callback returns', () => {
    const a = deployment.join('a')
    const seen: unknown[] = []
    a.value$('x').subscribe((value) => {
      if (value === undefined) a.set('x', 1)
      seen.push(value)
    })
    expect(seen).toEqual([undefined, 1])
  })
})

describe.each([0, 1500])('in a map with %i other keys,', (keyCount) => {
  it('withLatestFrom sees the same change on both streams, whichever two map streams are combined', () => {
    const a = deployment.join('a')
    for (let i = 0; i < keyCount; i++) a.set(`k${i}`, 0)
    const states: Observable<unknown>[] = [a.value$('x'), a.entries$.pipe(map((all) => all.get('x')))]
    const sources: Observable<unknown>[] = [a.changes$.pipe(map(({ value }) => value)), ...states]
    const pairs = sources.flatMap((source$) => states.map((state$) => record(source$.pipe(withLatestFrom(state$)))))
    cluster.advanceBy(0)
    a.set('x', 1)
    expect(pairs.map((emitted) => emitted.at(-1))).toEqual(Array(6).fill([1, 1]))
  })

  it('entries$ emits the final entries and completes when subscribed to after close()', () => {
    const a = deployment.join('a')
    for (let i = 0; i < keyCount; i++) a.set(`k${i}`, 0)
    void a.close()
    const seen: unknown[] = []
    a.entries$.subscribe({ next: ({ size }) => seen.push(size), complete: () => seen.push('complete') })
    cluster.advanceBy(0)
    expect(seen).toEqual([keyCount, 'complete'])
  })
})

describe('a value whose TTL has just elapsed', () => {
  const setFirst = { kind: 'set', value: 1, previous: undefined }
  const expired = { kind: 'expired', value: undefined, previous: 1 }

  it("is emitted again on all streams if it's set again after a read found it expired", () => {
    const a = deployment.join('a')
    const early = follow(a)
    const late = atExpiry(a, () => {
      const seen = follow(a)
      a.set('x', 1, { ttlMs: 60_000 })
      return seen
    })
    expect(late).toEqual({ value$: [undefined, 1], entries$: [undefined, 1], changes$: [setFirst] })
    expect(early.changes$).toEqual([setFirst, expired, setFirst])
  })

  it("doesn't emit an expiry if it's set again before anything reads it", () => {
    const a = deployment.join('a')
    const seen = follow(a)
    atExpiry(a, () => a.set('x', 1, { ttlMs: 60_000 }))
    expect(seen.changes$).toEqual([setFirst])
  })

  it("doesn't emit an expiry to a subscriber that subscribes after a read found it expired", () => {
    const a = deployment.join('a')
    const late = atExpiry(a, () => ({ read: contentOf(a), changes: record(a.changes$) }))
    expect(late).toEqual({ read: {}, changes: [] })
  })

  it('is left out of the first entries$ snapshot', () => {
    const a = deployment.join('a')
    a.entries$.subscribe()
    expect(atExpiry(a, () => record(a.entries$)).map(({ size }) => size)).toEqual([0])
  })

  it('emits its expiry after the read that found it expired, not during that read', () => {
    const a = deployment.join('a')
    const changes = follow(a).changes$
    expect(atExpiry(a, () => [a.get('x'), changes.length])).toEqual([undefined, 1])
    expect(changes).toEqual([setFirst, expired])
  })
})

it('changes$ emits at most 1,000 expiries per event loop turn when a read finds them', async () => {
  const a = deployment.join('a')
  cluster.scheduler.advanceTo(Math.ceil(cluster.scheduler.now()))
  cluster.scheduler.schedule(() => a.entries(), 1000)
  for (let i = 0; i < 2100; i++) a.set(`k${i}`, 1, { ttlMs: 1000 })
  const turns = countPerTurn(a.changes$)
  await cluster.advanceByAsync(1100)
  expect(turns).toEqual([1000, 1000, 100])
})

it("changes$ emits at most 1,000 expiries per event loop turn when the map's timer finds them", async () => {
  const a = deployment.join('a')
  for (let i = 0; i < 1100; i++) a.set(`k${i}`, 1, { ttlMs: 1000 })
  const turns = countPerTurn(a.changes$)
  await cluster.advanceByAsync(1100)
  expect(turns).toEqual([1000, 100])
})

it('changes$ emits expiries in a single turn even if a subscriber reads other expired keys', async () => {
  const a = deployment.join('a')
  for (let i = 0; i < 20; i++) a.set(`${i}`, 1, { ttlMs: 1000 })
  const turns = countPerTurn(a.changes$.pipe(tap(({ key }) => a.get(`${Number(key) + 1}`))))
  await cluster.advanceByAsync(1100)
  expect(turns).toEqual([20])
})

it.each(['set', 'deleted', 'expired'])(
  'changes$ delivers every "%s" change in a batch to a pipe that throws and retries',
  (kind) => {
    const a = deployment.join('a')
    const b = deployment.join('b')
    const keys = ['x', 'y', 'z']
    const seen: string[] = []
    const fail = (change: SharedMapChange): void => {
      if (change.kind === kind) seen.push(change.key)
      throw new Error('the cleanup has failed')
    }
    b.changes$.pipe(tap(fail), retry()).subscribe()
    for (const key of keys) a.set(key, 1, { ttlMs: 1000 })
    cluster.advanceBy(500)
    if (kind === 'deleted') for (const key of keys) a.delete(key)
    cluster.advanceBy(1000)
    expect(seen).toEqual(keys)
  },
)

describe('a value that fails validation', () => {
  it("can be overwritten from a diagnostics$ subscriber, even if the writer's clock is ahead", () => {
    const old = deployment.join('old', {}, { clockOffsetMs: 10_000 })
    const strict = deployment.join('strict', { schema: t.number })
    cluster.gossip('strict').diagnostics$.subscribe(({ kind }) => kind === 'value-refused' && strict.set('x', 100))
    const seen = follow(strict)
    for (const value of [50, 'unlimited']) {
      old.set('x', value)
      cluster.advanceBy(500)
    }
    const states = [undefined, 50, undefined, 100]
    expect([seen.value$, seen.entries$, old.get('x')]).toEqual([states, states, 100])
    expect(seen.changes$.map(({ previous }) => previous)).toEqual([undefined, 50, undefined])
  })

  it('stays hidden when a subscriber stops the node in the middle of a batch', () => {
    const old = deployment.join('old')
    const strict = deployment.join('strict', { schema: t.number })
    cluster.advanceBy(1000)
    strict.changes$.subscribe(() => void cluster.gossip('strict').stop())
    old.set('first', 1)
    old.set('x', 'text')
    cluster.advanceBy(500)
    expect(contentOf(strict)).toEqual({ first: 1 })
  })
})

describe("a shared map's validator", () => {
  /** Starts two replicas. The returned `validated$` emits once, from inside the validator of the `strict` replica. */
  const joinWithValidator = () => {
    const validated$ = new Subject<unknown>()
    const isValid = (value: unknown): boolean => {
      validated$.next(value)
      return typeof value === 'number'
    }
    const old = deployment.join('old')
    const strict = deployment.join('strict', { schema: z.unknown().refine(isValid) })
    old.set('x', 1)
    cluster.advanceBy(1000)
    return { old, strict, validated$: validated$.pipe(take(1)) }
  }

  it('sees the previous value if it reads the key being validated', () => {
    const { old, strict, validated$ } = joinWithValidator()
    const reads = record(validated$.pipe(map(() => strict.get('x'))))
    old.set('x', 'text')
    cluster.advanceBy(500)
    expect([reads, strict.get('x')]).toEqual([[1], undefined])
  })

  it('can write to the key being validated', () => {
    const { old, strict, validated$ } = joinWithValidator()
    const seen = follow(strict)
    validated$.subscribe(() => strict.set('x', 3))
    old.set('x', 2)
    cluster.advanceBy(500)
    expect([seen.value$, seen.entries$, strict.get('x'), old.get('x')]).toEqual([[1, 3], [1, 3], 3, 3])
  })
})
