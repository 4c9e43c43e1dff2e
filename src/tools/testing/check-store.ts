/* eslint-disable rxjs-x/no-ignored-default-value -- each call of a `GuardedStore` emits once or fails */
import assert from 'node:assert/strict'
import { asyncScheduler, firstValueFrom } from 'rxjs'
import { randomId } from '../../lib/random.js'
import { reasonOf } from '../../lib/show.js'
import { GuardedStore } from '../../features/storage/guarded-store.js'
import type { Store, StoreRow, StoreWrite } from '../../features/storage/store.js'

const callTimeoutMs = 30_000

/**
 * Sets up a store and checks that it meets the `Store` contract. Works with any test framework. Rejects with an
 * `AggregateError` listing the broken rules. It writes about 1,100 rows, under types starting with `check-`, and
 * doesn't clean them up.
 *
 * @see docs/guides/database.md#test-stores-and-custom-stores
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

/**
 * Wraps a store, using a unique row type so that checks don't see each other's rows. Returns plain arrays and objects,
 * sorted so they're easy to compare.
 */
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

  async list(): Promise<string[]> {
    return [...(await firstValueFrom(this.store.list$(this.type)))].sort()
  }
}

const fieldsOf = ({ id, version, state, meta }: StoreRow): StoreRow => ({ id, version, state, meta })

/** Builds a write that creates a row, unless `fields` overrides the versions. */
const write = (id: string, fields: Partial<StoreWrite> = {}): StoreWrite => ({
  id,
  expectedVersion: 0,
  version: 1,
  state: '{}',
  meta: '{}',
  ...fields,
})

/** A 2,000-byte id that barely compresses. */
const longestId = Array.from({ length: 1000 }, (_, i) => String.fromCharCode(0x100 + ((i * 7919) % 0x700))).join('')

/** Ids that a collation might treat as equal, or a driver might fail to escape. */
const oddIds = ['a', 'A', 'a ', 'ä', 'a\u0308', '1', '01', 'NULL', `'"\\{,}%_`, '🍇', '\uffff', longestId]

/** Values that may not survive a round trip if the column or driver parses JSON. */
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
  'load omits ids that have no row': async (table) => {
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

  'load marks a row as unchanged only if its version matches the one the caller has': async (table) => {
    await table.save(...['same', 'newer', 'older'].map((id) => write(id, { version: 5 })))
    const known = new Map(Object.entries({ same: 5, newer: 4, older: 6, missing: 5 }))
    assert.deepEqual(await table.loadChanges(known), { changed: ['newer', 'older'], unchanged: ['same'] })
  },

  'versions are numbers of up to 53 bits': async (table) => {
    const max = Number.MAX_SAFE_INTEGER
    const last = write('a', { expectedVersion: max - 1, version: max })
    await table.save(write('a', { version: max - 1 }))
    await table.save(last)
    assert.deepEqual(await table.load('a'), [fieldsOf(last)])
  },

  'ids that differ in any way are stored in separate rows': async (table) => {
    const writes = oddIds.map((id, i) => write(id, { state: String(i) }))
    assert.deepEqual(await table.save(...writes), oddIds.toSorted())
    assert.deepEqual(await table.load(...oddIds), writes.map(fieldsOf))
  },

  'each type has its own rows': async (table, other) => {
    await table.save(write('a'))
    assert.deepEqual([await other.load('a'), await other.list()], [[], []])
    assert.deepEqual(await other.save(write('a')), ['a'])
    await other.save(write('a', { expectedVersion: 1, version: 2 }))
    assert.equal((await table.load('a'))[0]?.version, 1)
  },

  'save writes only the rows that have the expected version, and returns their ids': async (table) => {
    const before = ['current', 'exists', 'newer', 'older'].map((id) => write(id, { version: 5 }))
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

  'save accepts a new version that is lower than the current one': async (table) => {
    const lower = write('a', { expectedVersion: 5, version: 3 })
    await table.save(write('a', { version: 5 }))
    assert.deepEqual(await table.save(lower), ['a'])
    assert.deepEqual(await table.load('a'), [fieldsOf(lower)])
  },

  'save does not create a missing row when asked to update it': async (table) => {
    assert.deepEqual(await table.save(write('a', { expectedVersion: 1, version: 2 })), [])
    assert.deepEqual(await table.load('a'), [])
  },

  'when concurrent saves expect the same version, exactly one succeeds': async (table) => {
    for (let version = 0; version < 5; version++) await saveTogether(table, version)
  },

  // A shared map is stored as up to 1,024 rows, one per hash bucket.
  'a single call can handle 1,024 rows': async (table) => {
    const ids = Array.from({ length: 1024 }, (_, i) => String(i)).sort()
    assert.deepEqual(await table.save(...ids.map((id) => write(id))), ids)
    assert.deepEqual(await table.save(...ids.map((id) => write(id, { expectedVersion: 1, version: 2 }))), ids)
    assert.equal((await table.load(...ids)).length, ids.length)
    assert.deepEqual(await table.list(), ids)
  },

  'a row whose state is null still exists': async (table) => {
    const stateless = write('a', { state: null })
    await table.save(stateless)
    assert.deepEqual(await table.save(write('a')), [])
    assert.deepEqual([await table.load('a'), await table.list()], [[fieldsOf(stateless)], ['a']])
  },

  'list returns each id as it was saved': async (table) => {
    await table.save(...oddIds.map((id) => write(id)))
    assert.deepEqual(await table.list(), oddIds.toSorted())
  },
}
