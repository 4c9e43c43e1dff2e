import { ConfigError } from 'grapevine-rx'
import { postgresStore, sqliteStore, type Store, type StoreRow } from 'grapevine-rx/storage'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { firstValueFrom, interval, NEVER, type Observable, skip } from 'rxjs'
import { identityFormat, identityType } from '../../../src/features/storage/identity.js'
import { StoreClient } from '../../../src/features/storage/store-client.js'
import { goldenExamples } from '../../compatibility/formats/golden.js'
import { SimulatedDatabase } from './simulated-database.js'

const golden = goldenExamples(identityFormat)['a durable identity'] as { storeId: string }
const write = { id: 'a', expectedVersion: 0, version: 1, state: '1', meta: '{}' }

let cluster: SimulatedCluster
let database: SimulatedDatabase
let reports: string[]

beforeEach(() => {
  cluster = new SimulatedCluster()
  database = new SimulatedDatabase(cluster.scheduler)
  reports = []
})

/** Starts an isolated node and returns a store client for it. */
const clientOf = (clusterName: string, overrides: Partial<Store> = {}): StoreClient => {
  const host = `host-${cluster.names.length}`
  const gossip = cluster.start(host, { seeds: [], options: { cluster: clusterName } })
  gossip.diagnostics$.subscribe(({ kind, message }) => kind.startsWith('store') && reports.push(`${kind}: ${message}`))
  const store = { ...database.storeFor(host, () => cluster.time(host)), ...overrides }
  return new StoreClient(gossip, store, 'the notes')
}

const resultOf = <T>(source$: Observable<T>): Promise<T> => cluster.settle(firstValueFrom(source$))

/** Resolves with the store's id if the client accepts the store, or with the error message if it doesn't. */
const verdictOf = async (client: StoreClient): Promise<string> => {
  const verdict = await resultOf(client.identity$)
  return verdict.kind === 'accepted' ? verdict.storeId : verdict.error.message
}

const storedIdentity = (): unknown => JSON.parse(database.rowOf(identityType, 'identity')?.state ?? 'null')

describe('a new store', () => {
  test('gets a single id when several nodes start together', () => {
    const clients = [1, 2, 3].map(() => clientOf('production'))
    for (const { identity$ } of clients) identity$.subscribe()
    cluster.advanceBy(50)
    for (const { storeId } of clients) expect(storedIdentity()).toEqual({ ...golden, storeId })
    expect(reports).toEqual([])
  })

  test("isn't accepted while its id could still be lost in a failover", async () => {
    database.fateOf = () => 'not durable'
    const client = clientOf('production')
    client.identity$.subscribe()
    cluster.advanceBy(500)
    database.failOver()
    database.fateOf = () => undefined
    const storeId = await verdictOf(client)
    expect(storedIdentity()).toEqual({ ...golden, storeId })
  })

  test('has its setUp retried after a timeout, but not after a ConfigError', async () => {
    const setUp = jest.fn().mockReturnValueOnce(NEVER).mockRejectedValue(new ConfigError('wrong version'))
    const client = clientOf('production', { setUp })
    expect([await verdictOf(client), await verdictOf(client)]).toEqual(['wrong version', 'wrong version'])
    expect(reports).toEqual([
      `store-failed: the notes: the store's "setUp" call failed: no response within 5000 ms`,
      'store-mismatch: wrong version',
    ])
  })

  test("isn't reported as failing by a CPU-starved process, unless it really hangs", async () => {
    // Connecting and each query take one event loop turn, and here every turn lasts longer than the timeout.
    const tenRoundTrips$ = () => interval(1, cluster.time('host-0')).pipe(skip(9))
    const client = clientOf('production', { setUp: tenRoundTrips$, list: () => NEVER })
    cluster.core.costMs = 7500
    client.identity$.subscribe()
    cluster.advanceBy(1_500_000)
    expect([client.storeId, reports]).toEqual([expect.any(String), []])
    expect(await cluster.settle(firstValueFrom(client.list$('note')), 1_500_000)).toMatchObject({
      kind: 'store-failed',
    })
  })

  const sqliteWith = (statement: object) => sqliteStore({ exec: () => undefined, prepare: () => statement as never })

  test.each([
    ['belongs to an ORM', postgresStore({ query: async () => [] } as never), '"query" returns [] instead of { rows }'],
    ['only builds SQL', postgresStore({ unsafe: (sql: string) => ({ sql }) } as never), '"unsafe" returns no rows'],
    ['prepares asynchronously', sqliteWith(Promise.resolve({})), 'needs a synchronous client'],
    ['reads asynchronously', sqliteWith({ all: async () => [] }), 'needs a synchronous client'],
    ['returns bigints', sqliteWith({ all: () => [{ one: 1n }] }), '"readBigInts"'],
  ])('is rejected if its database client %s', async (_, store, cause) => {
    expect(await verdictOf(clientOf('production', store))).toContain(cause)
  })

  test('is rejected if its identity row violates a constraint', async () => {
    database.fateOf = ({ method }) => (method === 'save' ? 'violates a constraint' : undefined)
    expect(await verdictOf(clientOf('production'))).toContain('a row violates a constraint')
  })
})

describe('a store that belongs to a cluster', () => {
  const setIdentity = (identity: object | null): void =>
    database.edit(identityType, 'identity', { state: identity && JSON.stringify(identity) })

  beforeEach(() => setIdentity(golden))

  test.each([{}, { shareWith: 'other' }, { adoptFrom: 'other' }])(
    'rejects a client from a different cluster (options: %j)',
    async (options) => {
      const client = clientOf('staging', options)
      expect(await resultOf(client.save$('notes', [write]))).toMatchObject({ kind: 'store-failed' })
      expect(await verdictOf(client)).toMatch(/belongs to cluster "production".*"schema".*adoptFrom.*shareWith/)
      expect([database.rowOf('notes', 'a'), storedIdentity()]).toEqual([undefined, golden])
    },
  )

  test('accepts clients from that cluster, and from one that names it in shareWith, without writing anything', async () => {
    database.fateOf = ({ method }) => (method === 'save' ? 'refused' : undefined)
    expect(await verdictOf(clientOf('batch', { shareWith: 'production' }))).toBe(golden.storeId)
    expect(await verdictOf(clientOf('production'))).toBe(golden.storeId)
  })

  test('gets a new id when another cluster adopts it with adoptFrom, and keeps that id afterwards', async () => {
    const storeId = await verdictOf(clientOf('staging', { adoptFrom: 'production' }))
    expect(storeId).not.toBe(golden.storeId)
    expect(await verdictOf(clientOf('staging', { adoptFrom: 'production' }))).toBe(storeId)
    expect(await verdictOf(clientOf('production'))).toContain('belongs to cluster "staging"')
  })

  test('returns to its first cluster with the reverse adoptFrom, and keeps its rows', async () => {
    await resultOf(clientOf('renamed', { adoptFrom: 'production' }).save$('notes', [write]))
    const storeId = await verdictOf(clientOf('production', { adoptFrom: 'renamed' }))
    expect(storedIdentity()).toMatchObject({ cluster: 'production', storeId })
    expect(database.rowOf('notes', 'a')).toMatchObject({ state: write.state })
  })

  test('is rejected if its identity row has a newer format version', async () => {
    setIdentity({ format: 2 })
    expect(await verdictOf(clientOf('production'))).toMatch(/uses version 2 .* only version 1/)
  })

  test.each([
    ['lost its id', null],
    ['a new id', { ...golden, storeId: 'other' }],
  ])('is reported as store-mismatch within a minute if it has %s', async (change, identity) => {
    await verdictOf(clientOf('production'))
    setIdentity(identity)
    cluster.advanceBy(60_100)
    expect(reports).toEqual([expect.stringContaining(`store-mismatch: the store has ${change}`)])
  })

  test.each([
    ['each row must be an object, not null', null],
    ['the column "version" must be a number, not 1n', { ...write, version: 1n }],
    ['the column "state" must be a string or null, not {}', { ...write, state: {} }],
  ])('fails a load that returns a malformed row: %s', async (problem, row) => {
    const client = clientOf('production', { load: () => [row as unknown as StoreRow] })
    expect(await resultOf(client.load$('notes', ['a']))).toMatchObject({
      reason: `the store's "load" call failed: ${problem}`,
    })
  })
})

test.each([0, 2 ** 52])('nextVersion(%d) returns a different version on each of 1,000 calls', (version) => {
  const client = clientOf('production')
  const versions = Array.from({ length: 1000 }, () => client.nextVersion(version))
  expect(new Set([version, ...versions.filter(Number.isSafeInteger)]).size).toBe(1001)
})

test('a store outage is reported once a minute until it ends', async () => {
  const client = clientOf('production')
  await verdictOf(client)
  database.fateOf = () => 'refused'
  const reportsAfter = (seconds: number): number => {
    for (let second = 0; second < seconds; second++) {
      client.load$('notes', ['a']).subscribe()
      cluster.advanceBy(1000)
    }
    return reports.length
  }
  expect([reportsAfter(59), reportsAfter(3)]).toEqual([1, 2])
  database.fateOf = () => undefined
  expect(reportsAfter(70)).toBe(2)
})

test('a store with a damaged identity row is rejected with an error that names the row', async () => {
  await verdictOf(clientOf('production'))
  database.edit(identityType, 'identity', { state: '{"format":1,' })
  expect(await verdictOf(clientOf('production'))).toMatch(/identity row .* id "identity".* is damaged/)
})
