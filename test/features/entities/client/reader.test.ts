import { SimulatedCluster } from 'grapevine-rx/testing'
import { defer, EMPTY, map, of, ReplaySubject, Subject } from 'rxjs'
import { Reader } from '../../../../src/features/entities/client/reader.js'
import type { EntitiesContext } from '../../../../src/features/entities/context.js'

const placement = { incompatiblePeers: [], candidates: [], ownerOf$: () => of('1 a') }

/** `streams` gets a subject each time that the reader opens a stream from the owner. */
const setUp = (database: object = {}, settings: object = {}) => {
  const time = new SimulatedCluster()
  const streams: Subject<string | null>[] = []
  const states$ = defer(() => {
    streams.push(new Subject())
    return streams.at(-1)!
  }).pipe(map((update) => ({ kind: 'state', update })))
  const closed = new ReplaySubject<void>(1)
  const context = {
    scheduler: time.scheduler,
    timeoutMs: 1000,
    placement,
    messages: { stream$: () => states$ },
    ...settings,
  } as unknown as EntitiesContext
  const reader = new Reader({ client: {}, ...database } as never, { read$: () => EMPTY } as never, context, closed)
  return { time, streams, closed, reader }
}

test('state$ emits each change once, frozen, and undefined while the entity does not exist', () => {
  const { reader, streams, closed } = setUp()
  const seen: unknown[] = []
  reader.state$('x').subscribe({ next: (state) => seen.push(state), complete: () => seen.push('end') })
  for (const json of [null, '[1]', '[1]', 'null', null]) streams[0]!.next(json)
  closed.next()
  expect(seen).toStrictEqual([undefined, [1], null, undefined, 'end'])
  expect([Object.isFrozen(seen[1]), streams[0]!.observed]).toEqual([true, false])
})

test('a read never uses a stream that was opened before it, and waiting reads share the next stream', async () => {
  const { reader, streams } = setUp()
  const reads = [reader.read('x'), reader.read('x'), reader.read('x')]
  expect(streams).toHaveLength(1)
  streams[0]!.next('1')
  streams[1]!.next('2')
  expect(await Promise.all(reads)).toEqual([1, 2, 2])
  expect(streams.map(({ observed }) => observed)).toEqual([false, false])
})

test.each([
  [{}, {}, 'no owner has answered within 1000 ms'],
  [{}, { role: 'worker' }, 'no process with the role "worker"'],
  [{}, { placement: { ...placement, incompatiblePeers: [{ message: 'another format' }] } }, 'another format'],
  [{ client: { setUpFailure: { reason: 'the store is down' } } }, {}, 'the store is down'],
] as const)('a read that times out with %j and %j says: %s', async (database, settings, message) => {
  const { reader, time, streams } = setUp(database, settings)
  const read = reader.read('x')
  time.advanceBy(999)
  expect(streams[0]!.observed).toBe(true)
  time.advanceBy(1)
  await expect(read).rejects.toThrow(message)
})

test('a read fails with its migration, or when the entities close', async () => {
  const { reader, streams, closed } = setUp({}, { migrate: () => NaN })
  const reads = [reader.read('x'), reader.read('y')]
  streams[0]!.next('1')
  closed.next()
  expect(await Promise.allSettled(reads)).toMatchObject([
    { reason: { code: 'MIGRATION_FAILED' } },
    { reason: { code: 'CLOSED' } },
  ])
})
