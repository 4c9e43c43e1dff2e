/* eslint-disable rxjs-x/no-ignored-default-value -- each call of a `GuardedStore` emits once or fails */
import assert from 'node:assert/strict'
import { asyncScheduler, firstValueFrom } from 'rxjs'
import { randomId } from '../../lib/random.js'
import { reasonOf } from '../../lib/show.js'
import { GuardedStore } from '../../features/storage/guarded-store.js'
import { type DueRow, neverDue, type Store, type StoreRow, type StoreWrite } from '../../features/storage/store.js'

const callTimeoutMs = 30_000

/**
 * Sets a store up and tests it against the rules of `Store`, in any test framework. Rejects with an `AggregateError` that names
 * each broken rule. It writes about 600 rows, under types that begin with `check-`, and leaves them there.
 *
 * @see docs/guides/sql.md
 * @example test('my store keeps the rules', () => checkStore(myStore(client)))
 * @experimental
 */
export const checkStore = async (store: Store): Promise<void> => {
  const limits = { scheduler: asyncScheduler, timeoutMs: callTimeoutMs, teardownFailed: assert.ifError }
  const guarded = new GuardedStore(store, limits)
  await firstValueFrom(guarded.setUp$())
  const errors: Error[] = []
  for (const [rule, check] of Object.entries(rules)) {
    await check(new Table(guarded), new Table(guarded)).catch((cause: unknown) => {
      errors.push(new Error(`${rule}: ${reasonOf(cause)}`, { cause }))
    })
  }
  if (errors.length === 0) return
  const list = errors.map(({ message }) => `- ${message}`).join('\n')
  throw new AggregateError(errors, `the store breaks these rules:\n${list}`)
}

/** The rows of a new type in a store. The results are plain arrays and objects, sorted where the store may choose the order. */
class Table {
  readonly type = `check-${randomId(8)}`

  constructor(private readonly store: GuardedStore) {}

  async load(...ids: string[]): Promise<StoreRow[]> {
    const { rows } = await firstValueFrom(this.store.load$(this.type, ids))
    return [...rows.values()].map(fieldsOf).sort((a, b) => ids.indexOf(a.id) - ids.indexOf(b.id))
  }

  async loadChanges(known: ReadonlyMap<string, number>): Promise<{ changed: string[]; unchanged: string[] }> {
    const { rows, unchanged } = await firstValueFrom(this.store.load$(this.type, [...known.keys()], known))
    return { changed: [...rows.keys()].sort(), unchanged: [...unchanged].sort() }
  }

  async save(...writes: StoreWrite[]): Promise<string[]> {
    return [...(await firstValueFrom(this.store.save$(this.type, writes)))].sort()
  }

  async due(nowMs: number, limit: number): Promise<string[]> {
    return (await this.dueRows(nowMs, limit)).map(({ id }) => id)
  }

  async dueRows(nowMs: number, limit: number, ...others: Table[]): Promise<DueRow[]> {
    const types = [this, ...others].map(({ type }) => type)
    const rows = await firstValueFrom(this.store.due$(types, nowMs, limit))
    return Array.from(rows, ({ type, id, eventKind, dueMs }) => ({ type, id, eventKind, dueMs }))
  }

  async list(afterId: string, limit: number): Promise<string[]> {
    return [...(await firstValueFrom(this.store.list$(this.type, afterId, limit)))]
  }
}

const fieldsOf = (row: StoreRow): StoreRow => {
  const { id, version, state, meta, dueMs, eventKind, eventDueMs } = row
  return { id, version, state, meta, dueMs, eventKind, eventDueMs }
}

/** The first write of a row, unless `fields` say otherwise. */
const write = (id: string, fields: Partial<StoreWrite> = {}): StoreWrite => ({
  id,
  expectedVersion: 0,
  version: 1,
  state: '{}',
  meta: '{}',
  ...neverDue,
  ...fields,
})

/** It has 2,000 bytes, which hardly compress. */
const longestId = Array.from({ length: 1000 }, (_, i) => String.fromCharCode(0x100 + ((i * 7919) % 0x700))).join('')

/** A collation may take some of these for equal, and a driver may fail to escape others. */
const oddIds = ['a', 'A', 'a ', 'ä', 'a\u0308', '1', '01', 'NULL', `'"\\{,}%_`, '🍇', '\uffff', longestId]

/** A column or a driver that parses JSON changes some of these. */
const oddJson = [
  '{"b":1,"a":2}',
  '"123"',
  '123',
  'null',
  '1e+21',
  JSON.stringify(`\n 🍇 '"\\`),
  JSON.stringify('x'.repeat(1024 * 1024)),
]

const saveTogether = async (table: Table, expectedVersion: number): Promise<void> => {
  const writes = Array.from({ length: 8 }, (_, i) =>
    write('a', { expectedVersion, version: expectedVersion + 1, state: String(i) }),
  )
  const results = await Promise.all(writes.map((one) => table.save(one)))
  const winners = writes.filter((_, i) => results[i]?.length === 1)
  assert.equal(winners.length, 1)
  assert.deepEqual(await table.load('a'), winners.map(fieldsOf))
}

const rules: Record<string, (table: Table, other: Table) => Promise<void>> = {
  'load leaves out an id without a row': async (table) => {
    await table.save(write('a'))
    assert.deepEqual(await table.load('unknown', 'a'), [fieldsOf(write('a'))])
  },

  'load returns JSON exactly as it was saved': async (table) => {
    for (const [i, json] of oddJson.entries()) {
      const row = write(String(i), { state: json, meta: json })
      for (const next of [row, { ...row, expectedVersion: 1, version: 2 }]) {
        await table.save(next)
        assert.deepEqual(await table.load(row.id), [fieldsOf(next)])
      }
    }
  },

  'meta may contain an escaped NUL or lone surrogate': async (table) => {
    const row = write('a', { meta: JSON.stringify('\0 \ud800') })
    await table.save(row)
    assert.deepEqual(await table.load('a'), [fieldsOf(row)])
  },

  'load marks a row as unchanged only if it has exactly the known version': async (table) => {
    await table.save(...['same', 'newer', 'older'].map((id) => write(id, { version: 5 })))
    const known = new Map(Object.entries({ same: 5, newer: 4, older: 6, missing: 5 }))
    assert.deepEqual(await table.loadChanges(known), { changed: ['newer', 'older'], unchanged: ['same'] })
  },

  'versions and times are numbers of up to 53 bits': async (table) => {
    const max = Number.MAX_SAFE_INTEGER
    const last = write('a', { expectedVersion: max - 1, version: max, dueMs: max, eventKind: 'paid', eventDueMs: max })
    await table.save(write('a', { version: max - 1 }))
    await table.save(last)
    assert.deepEqual(await table.load('a'), [fieldsOf(last)])
  },

  'ids that differ in any way have different rows': async (table) => {
    const writes = oddIds.map((id, i) => write(id, { state: String(i) }))
    assert.deepEqual(await table.save(...writes), oddIds.toSorted())
    assert.deepEqual(await table.load(...oddIds), writes.map(fieldsOf))
  },

  'each type has its own rows': async (table, other) => {
    await table.save(write('a', { dueMs: 1 }))
    assert.deepEqual([await other.load('a'), await other.due(1, 10), await other.list('', 10)], [[], [], []])
    assert.deepEqual(await other.save(write('a')), ['a'])
    await other.save(write('a', { expectedVersion: 1, version: 2 }))
    assert.equal((await table.load('a'))[0]?.version, 1)
  },

  'save writes only the rows that have the expected version, and gives their ids': async (table) => {
    const before = ['current', 'exists', 'newer', 'older'].map((id) => write(id, { version: 5, dueMs: 1 }))
    const current = write('current', { expectedVersion: 5, version: 9, state: '1', meta: '2' })
    const refused = [
      write('exists', { version: 9 }),
      write('newer', { expectedVersion: 4, version: 9 }),
      write('older', { expectedVersion: 6, version: 9 }),
    ]
    await table.save(...before)
    assert.deepEqual(await table.save(...refused, current, write('new')), ['current', 'new'])
    const expected = [write('new'), current, ...before.slice(1)]
    assert.deepEqual(await table.load(...expected.map(({ id }) => id)), expected.map(fieldsOf))
  },

  'save may replace a version with a lower one': async (table) => {
    const lower = write('a', { expectedVersion: 5, version: 3 })
    await table.save(write('a', { version: 5 }))
    assert.deepEqual(await table.save(lower), ['a'])
    assert.deepEqual(await table.load('a'), [fieldsOf(lower)])
  },

  'save creates no row that is expected to exist': async (table) => {
    assert.deepEqual(await table.save(write('a', { expectedVersion: 1, version: 2 })), [])
    assert.deepEqual(await table.load('a'), [])
  },

  'of several saves at once that expect the same version, exactly one succeeds': async (table) => {
    for (let version = 0; version < 5; version++) await saveTogether(table, version)
  },

  'a call takes 500 rows': async (table) => {
    const ids = Array.from({ length: 500 }, (_, i) => String(i)).sort()
    assert.deepEqual(await table.save(...ids.map((id) => write(id))), ids)
    assert.deepEqual(await table.save(...ids.map((id) => write(id, { expectedVersion: 1, version: 2 }))), ids)
    assert.equal((await table.load(...ids)).length, ids.length)
  },

  'a tombstone keeps its row, and can be due, but is not listed': async (table) => {
    const tombstone = write('a', { expectedVersion: 1, version: 2, state: null, dueMs: 1 })
    await table.save(write('a'), write('b', { state: 'null' }))
    await table.save(tombstone)
    assert.deepEqual(await table.save(write('a')), [])
    assert.deepEqual(await table.load('a'), [fieldsOf(tombstone)])
    assert.deepEqual([await table.due(1, 10), await table.list('', 1)], [['a'], ['b']])
  },

  'due returns the earliest rows whose time has come': async (table) => {
    const times = { a: 100, b: 0, c: 101, d: 20, e: null }
    await table.save(...Object.entries(times).map(([id, dueMs]) => write(id, { dueMs })))
    assert.deepEqual(await table.due(100, 10), ['b', 'd', 'a'])
    assert.deepEqual(await table.due(100, 2), ['b', 'd'])
    await table.save(write('b', { expectedVersion: 1, version: 2 }))
    assert.deepEqual(await table.due(100, 10), ['d', 'a'])
  },

  'the limit of due counts for each type and each kind of event': async (table, other) => {
    const event = (id: string, eventKind: string, eventDueMs: number) => write(id, { eventKind, eventDueMs })
    await table.save(event('a', 'mail', 2), event('b', 'mail', 1), event('c', 'late', 101))
    await table.save({ ...event('d', 'paid', 3), dueMs: 4 })
    await other.save({ ...event('a', 'mail', 5), dueMs: 100 })
    assert.deepEqual(await table.dueRows(100, 1, other), [
      { type: table.type, id: 'b', eventKind: 'mail', dueMs: 1 },
      { type: table.type, id: 'd', eventKind: 'paid', dueMs: 3 },
      { type: table.type, id: 'd', eventKind: null, dueMs: 4 },
      { type: other.type, id: 'a', eventKind: 'mail', dueMs: 5 },
      { type: other.type, id: 'a', eventKind: null, dueMs: 100 },
    ])
    await table.save(...['b', 'd'].map((id) => write(id, { expectedVersion: 1, version: 2 })))
    assert.deepEqual(await table.due(100, 1), ['a'])
  },

  'the pages of list have each id once': async (table) => {
    await table.save(...oddIds.map((id) => write(id)))
    const listed: string[] = []
    while (listed.length < oddIds.length) {
      const page = await table.list(listed.at(-1) ?? '', 2)
      assert.equal(page.length, 2)
      listed.push(...page)
    }
    assert.deepEqual(listed.toSorted(), oddIds.toSorted())
    assert.deepEqual(await table.list(listed.at(-1) ?? '', 2), [])
  },
}
