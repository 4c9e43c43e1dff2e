// The options of messages, presence, shared maps, jobs, stores and rate limits.
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Gossip } from 'grapevine-rx'
import {
  createJobs,
  type JobOptions,
  type Jobs,
  type JobsOptions,
  type JobWork,
  type OnceOptions,
  type RetryOptions,
  type ScheduleOptions,
} from 'grapevine-rx/jobs'
import {
  type BroadcastOptions,
  createMessages,
  type Messages,
  type MessagesOptions,
  type RequestOptions,
} from 'grapevine-rx/messages'
import { withTracing } from 'grapevine-rx/opentelemetry'
import { createPresence, type PresenceOptions } from 'grapevine-rx/presence'
import { createRateLimitStore, createThrottlerStorage, type RateLimitOptions } from 'grapevine-rx/rate-limit'
import { createSharedMap, type ReplicatedOptions, type SharedMapOptions } from 'grapevine-rx/shared-map'
import { postgresStore, type PostgresStoreOptions, sqliteStore, type StoreOptions } from 'grapevine-rx/storage'
import { memoryStore, SimulatedCluster } from 'grapevine-rx/testing'
import * as t from 'io-ts'
import { identity, NEVER, noop } from 'rxjs'
import { collect, oneNode, secondsOf, twoNodes } from './support.js'
import { type Rows, sampled, type Table, table } from './table.js'

/** Returns what becomes of six large messages to a peer that is paused. */
export const burstOf = (cluster: SimulatedCluster, messages: Messages): unknown => {
  const lost = collect(messages.lost$)
  createMessages(cluster.gossip('b'))
  cluster.advanceBy(2000)
  cluster.pause('b')
  for (let count = 0; count < 6; count++) messages.send('b:7000', 'note', 'x'.repeat(20_000))
  cluster.advanceBy(100)
  return lost.length
}

export const messagesSamples = { schema: { note: t.number }, maxPayloadBytes: 5000, maxUnackedBytes: 30_000 }

const callTables = (suffix: string, wrap: (messages: Messages) => Messages): Table[] => {
  const twoSides = async <T>(use: (ofA: Messages, ofB: Messages) => T): Promise<T> => {
    const { cluster, a, b } = twoNodes()
    const ofA = wrap(createMessages(a))
    const ofB = createMessages(b)
    ofB.answer('headers', (_, { headers }) => ({ ...headers }))
    ofB.answer('never', () => NEVER)
    await cluster.advanceByAsync(2000)
    const result = use(ofA, ofB)
    await cluster.advanceByAsync(2000)
    return result
  }
  const broadcast = (options: BroadcastOptions) =>
    twoSides((ofA, ofB) => {
      const received = [collect(ofA.of$('note')), collect(ofB.of$('note'))]
      ofA.broadcast('note', 1, options)
      return received
    })
  const headers = { tenant: 'acme' }
  return [
    table<BroadcastOptions>(
      `broadcast${suffix}`,
      ['BroadcastOptions', 'SendOptions'],
      sampled<BroadcastOptions>({ headers, includeSelf: true }, broadcast),
    ),
    table<RequestOptions>(`request${suffix}`, ['RequestOptions'], {
      headers: (given) => twoSides((ofA) => collect(ofA.request('b:7000', 'headers', 1, given(headers)))),
      timeoutMs: (given) => twoSides((ofA) => collect(ofA.request('b:7000', 'never', 1, given(100)))),
    }),
  ]
}

/** The rows for the options that shared maps and jobs have in common. */
const storageRows = <F extends Pick<Jobs, 'ready' | 'close'>>(
  create: (gossip: Gossip, options: JobsOptions) => F,
  write: (feature: F) => unknown,
): Rows<JobsOptions> => {
  const openAndClose = async (options: JobsOptions): Promise<void> => {
    const cluster = new SimulatedCluster()
    const time = cluster.autoAdvance()
    const feature = create(cluster.start('a'), options)
    await feature.ready()
    await write(feature)
    await feature.close()
    time.unsubscribe()
  }
  return {
    store: async (given) => {
      const store = memoryStore()
      let loads = 0
      const load: typeof store.load = (...parameters) => {
        loads += 1
        return store.load(...parameters)
      }
      await openAndClose(given({ ...store, load }))
      return loads > 0
    },
    file: async (given) => {
      const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-options-'))
      await openAndClose(given(join(folder, 'data')))
      const files = readdirSync(folder)
      rmSync(folder, { recursive: true })
      return files
    },
    delaysReady: (given) => {
      const cluster = new SimulatedCluster()
      const gossip = cluster.prepare('a')
      create(gossip, given(false, { store: { ...memoryStore(), load: () => NEVER } }))
      cluster.run('a')
      cluster.advanceBy(2000)
      return gossip.status
    },
  }
}

/** Returns what happens to a job in 20 virtual seconds. */
const runsOf = async (register: (jobs: Jobs, cluster: SimulatedCluster) => unknown, isStarting = false) => {
  const cluster = new SimulatedCluster()
  const gossip = cluster.prepare('a')
  gossip.diagnostics$.subscribe()
  if (isStarting) gossip.delayReady('a migration', NEVER)
  const jobs = createJobs(gossip)
  cluster.run('a')
  const runs: string[] = []
  jobs.runs$.subscribe(({ kind }) => runs.push(`${kind} at ${cluster.scheduler.now()}`))
  await cluster.advanceByAsync(1000)
  Promise.resolve(register(jobs, cluster)).catch(noop)
  await cluster.advanceByAsync(20_000)
  return runs
}

const fail: JobWork = () => Promise.reject(new Error('no paper'))

const jobRows = (register: (jobs: Jobs, work: JobWork, options: JobOptions) => unknown): Rows<JobOptions> => ({
  role: (given) => runsOf((jobs) => register(jobs, noop, given('worker'))),
  retry: (given) => runsOf((jobs) => register(jobs, fail, given({ maxRetries: 1 }))),
  maxAttempts: (given) => runsOf((jobs) => register(jobs, fail, given(1, { retry: {} }))),
  timeoutMs: (given) => runsOf((jobs) => register(jobs, () => NEVER, given(100))),
})

const storeSamples = { shareWith: 'shop', adoptFrom: 'old shop' }

const rateLimitTable = (
  caller: string,
  create: (gossip: Gossip, options: RateLimitOptions) => (key: string) => Promise<unknown>,
) =>
  table<RateLimitOptions>(
    caller,
    ['RateLimitOptions'],
    sampled<RateLimitOptions>({ timeoutMs: 3000, tolerance: 1 }, async (options) => {
      const { cluster, a, b } = twoNodes()
      const hit = create(a, options)
      create(b, options)
      const hitAll = () => Promise.all('a b c d e f g h'.split(' ').map(hit))
      await cluster.advanceByAsync(3000)
      await cluster.settle(hitAll())
      cluster.pause('b')
      return secondsOf(cluster, hitAll())
    }),
  )

export const featureTables = [
  table<MessagesOptions>('createMessages', ['MessagesOptions'], {
    ...sampled<Omit<MessagesOptions, 'namespace'>>(messagesSamples, (options) => {
      const { cluster, a } = twoNodes()
      return burstOf(cluster, createMessages(a, options))
    }),
    namespace: (given) => {
      const gossip = oneNode()
      createMessages(gossip)
      createMessages(gossip, given('second'))
    },
  }),
  ...callTables('', identity),
  ...callTables(' with tracing', withTracing),
  table<PresenceOptions>('createPresence', ['PresenceOptions'], {
    schema: (given) => void createPresence(oneNode(), given(t.number)).track('lobby', 'ada', 'away'),
    graceMs: (given) => {
      const presence = createPresence(twoNodes().a, given(5000))
      presence.track('lobby', 'ada', 'away').unsubscribe()
      return presence.list('lobby').size
    },
  }),
  table<{ skipCurrent?: boolean }>("presence's changes$", ['Presence.changes$', 'PresenceFeedOptions.changes$'], {
    skipCurrent: (given) => {
      const presence = createPresence(twoNodes().a)
      presence.track('lobby', 'ada', 'away')
      return collect(presence.changes$('lobby', given(true))).length
    },
  }),
  table<SharedMapOptions>('createSharedMap', ['SharedMapOptions'], {
    ...storageRows(
      (gossip, options) => createSharedMap(gossip, 'flags', options),
      (flags) => flags.set('dark', true),
    ),
    ...sampled<Pick<SharedMapOptions, 'schema' | 'maxMapBytes'>>({ schema: t.number, maxMapBytes: 1024 }, (options) =>
      createSharedMap(oneNode(), 'flags', options).set('banner', 'x'.repeat(2000)),
    ),
  }),
  table<ReplicatedOptions>('replicated', ['ReplicatedOptions'], {
    peers: (given) => replicatedWith(given(1)),
    timeoutMs: (given) => replicatedWith(given(3000, { peers: 1 })),
  }),
  table<JobsOptions>(
    'createJobs',
    ['JobsOptions'],
    storageRows(createJobs, (jobs) => jobs.once('migrate', noop)),
  ),
  table<ScheduleOptions>('schedule', ['ScheduleOptions', 'JobOptions'], {
    ...jobRows((jobs, work, options) => jobs.schedule('report', '5 * * * * *', work, options)),
    timezone: (given) => runsOf((jobs) => jobs.schedule('report', '5 0 1 * * *', noop, given('Europe/Berlin'))),
    catchUpMs: (given) =>
      runsOf((jobs, cluster) => {
        jobs.schedule('report', '*/3 * * * * *', noop, given(0))
        cluster.scheduler.schedule(() => cluster.pause('a'), 4000)
        cluster.scheduler.schedule(() => cluster.resume('a'), 15_000)
      }),
  }),
  table<OnceOptions>('once', ['OnceOptions'], {
    ...jobRows((jobs, work, options) => jobs.once('migrate', work, options)),
    whileStarting: (given) => runsOf((jobs) => jobs.once('migrate', noop, given(true)), true),
    keepMs: (given) =>
      runsOf((jobs, cluster) => {
        const migrate = () => void jobs.once('migrate', noop, given(1000))
        for (const delayMs of [0, 15_000]) cluster.scheduler.schedule(migrate, delayMs)
      }),
  }),
  table<RetryOptions>(
    'once({ retry })',
    ['RetryOptions'],
    sampled<RetryOptions>({ maxRetries: 1, firstDelayMs: 5000, maxDelayMs: 1000 }, (retry) =>
      runsOf((jobs) => jobs.once('migrate', fail, { retry })),
    ),
  ),
  table<StoreOptions>(
    'sqliteStore',
    ['StoreOptions'],
    sampled<StoreOptions>(storeSamples, (options) => {
      const unusedDatabase = { exec: noop, prepare: () => ({ all: () => [] }) }
      const { shareWith, adoptFrom } = sqliteStore(unusedDatabase, options)
      return { shareWith, adoptFrom }
    }),
  ),
  table<PostgresStoreOptions>(
    'postgresStore',
    ['PostgresStoreOptions'],
    sampled<PostgresStoreOptions>({ ...storeSamples, schema: 'shop' }, (options) => {
      const unusedPool = { query: () => Promise.reject(new Error('not connected')) }
      const { shareWith, adoptFrom, setUpSql } = postgresStore(unusedPool, options)
      return { shareWith, adoptFrom, setUpSql }
    }),
  ),
  rateLimitTable('createRateLimitStore', (gossip, options) => {
    const store = createRateLimitStore(gossip, 'api', options)
    store.init({ windowMs: 60_000, limit: 100 })
    return (key) => store.increment(key)
  }),
  rateLimitTable('createThrottlerStorage', (gossip, options) => {
    const storage = createThrottlerStorage(gossip, 'api', options)
    return (key) => storage.increment(key, 60_000, 100, 60_000, 'default')
  }),
]

const replicatedWith = (options: ReplicatedOptions): Promise<number> => {
  const { cluster, a } = twoNodes()
  const flags = createSharedMap(a, 'flags')
  flags.set('dark', true)
  return secondsOf(cluster, flags.replicated(options))
}
