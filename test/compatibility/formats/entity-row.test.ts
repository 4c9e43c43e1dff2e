import type { StoreRow } from 'grapevine-rx/storage'
import { decodeRow, encodeRow, rowFormat } from '../../../src/features/entities/rows/row.js'
import type { EntityTracing } from '../../../src/features/entities/tracing.js'
import { StoredGames } from '../../features/entities/database/stored-games.js'
import { goldenExamples } from './golden.js'

const golden = goldenExamples(rowFormat) as unknown as Record<string, StoreRow>

test.each(Object.entries(golden))('the row of %s is read and written as it is', (_, stored) => {
  const decoded = decodeRow(stored)
  expect(decoded.kind === 'row' && encodeRow(stored.id, decoded.row)).toEqual(stored)
})

test('entities deliver the event of a golden row, and fire its timer', async () => {
  const news = jest.fn()
  const games = new StoredGames({ onEvent: { news } }, ['a'])
  games.database.edit('game', '17', golden['a game with a timer, an event and a deduplication record']!)
  await games.cluster.advanceByAsync(21_000)
  expect(news.mock.calls).toEqual([
    [
      { kind: 'news', text: 'won' },
      expect.objectContaining({ id: '17', key: '5d1c0a7e9b3f2468-1', sequence: 1767225602006000, attempt: 3 }),
    ],
  ])
  expect(games.storedLogOf('17')).toEqual(['ada', 'finished'])
})

test('entities recognize a hashed key in a golden row', async () => {
  const games = new StoredGames({}, ['a'])
  games.database.edit('game', '21', golden['a game with idempotency keys']!)
  const retry = games.latest.dispatch('21', 'note', 'line', { idempotencyKey: 'b' })
  expect(await games.settle(retry)).toMatchObject({ code: 'REPLY_DROPPED' })
})

test('tracing receives the traceparent of an event in a golden row', async () => {
  const traceparents: (string | undefined)[] = []
  const tracing: EntityTracing = {
    command: (_, dispatch) => dispatch(undefined),
    handler$: ({ traceparent }, attempt$) => {
      traceparents.push(traceparent)
      return attempt$
    },
  }
  const games = new StoredGames({ onEvent: { news: jest.fn() }, tracing }, ['a'])
  games.database.edit('game', '20', golden['a game with a traced event']!)
  await games.cluster.advanceByAsync(21_000)
  expect(traceparents).toEqual(['00-7d3f1c9a52e84b60a1c5e9f20b6d8437-3e9a61c07f52d4b8-01'])
})

test.each([
  ['a later version', { meta: '{"format":2}' }, /has version 2 .* reads only version 1/],
  ['no version', { meta: 'plain text' }, /has no version .* reads only version 1/],
  ['other fields than its version', { meta: '{"format":1,"timers":[1]}' }, /names version 1 .* does not match/],
  ['a state that is not JSON', { state: '{log' }, /names version 1 .* does not match/],
])('a row with %s is neither taken for absent nor overwritten', async (_, fields, problem) => {
  const games = new StoredGames({ timeoutMs: 1000 })
  games.database.edit('game', 'x', { state: '{"log":[]}', dueMs: 1, ...fields })
  const failed = { code: 'STORE_FAILED', message: expect.stringMatching(problem) as string }
  expect(await games.settle(games.latest.dispatch('x', 'note', 'line'))).toMatchObject(failed)
  expect(await games.settle(games.latest.read('x'))).toMatchObject(failed)
  expect([games.saves, games.messagesOf('unknown-format')[0]]).toEqual([[], failed.message])
})
