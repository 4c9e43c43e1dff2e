// The callbacks of messages, jobs, stores, GraphQL and Next.js.
import { createPubSub, type PubSubOptions } from 'grapevine-rx/graphql'
import { createJobs } from 'grapevine-rx/jobs'
import { createMessages } from 'grapevine-rx/messages'
import { shareTags, type TagHandler } from 'grapevine-rx/next'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { type PostgresPool, postgresStore, sqliteStore, type Store } from 'grapevine-rx/storage'
import { checkStore, memoryStore, SimulatedCluster } from 'grapevine-rx/testing'
import { filter } from 'rxjs'
import { SharedTags } from '../../../../src/integrations/next/shared-tags.js'
import { problemsOf } from './node.js'
import { attempt, containing, fail, type Later, type Row, type Rows } from './row.js'

const loneNode = () => {
  const cluster = new SimulatedCluster()
  return { cluster, gossip: cluster.start('a') }
}

const answer: Row = {
  treatment: 'awaited',
  outcome: 42,
  observe: (later) => {
    const { cluster, gossip } = loneNode()
    const messages = createMessages(gossip)
    messages.answer('price', () => later(() => 42))
    return cluster.settle(messages.request(gossip.name, 'price'))
  },
}

const streamFrom = (handler: () => never) => {
  const { cluster, gossip } = loneNode()
  const messages = createMessages(gossip)
  messages.answerStream('prices', handler)
  return attempt(() => cluster.settle(messages.stream(gossip.name, 'prices')))
}

const answerStream: readonly Row[] = [
  {
    treatment: 'awaited',
    only: ['an Observable', 'a promise of an Observable'],
    outcome: 42,
    observe: (later) => streamFrom(() => later(() => 42)),
  },
  {
    treatment: 'refused',
    only: ['a promise'],
    outcome: containing('must return an Observable or an async iterable'),
    observe: (later) => streamFrom(() => later(() => 42)),
  },
]

const storeMethod = (name: keyof Store): Row => ({
  treatment: 'awaited',
  outcome: containing('boom'),
  observe: (later) => attempt(() => checkStore({ ...memoryStore(), [name]: () => later(fail) })),
})

/** A driver's interface isn't ours to extend, so it only has to work with promises. */
const poolMethod = (name: 'query' | 'unsafe'): readonly Row[] => {
  const observe = (later: Later) =>
    attempt(() => postgresStore({ [name]: () => later(fail) } as unknown as PostgresPool).setUp())
  return [
    { treatment: 'awaited', only: ['a promise'], outcome: containing('boom'), observe },
    { treatment: 'refused', only: ['an Observable'], outcome: containing(`but its "${name}" returns`), observe },
  ]
}

const sqliteMethod = (prepare: (rows: never) => never): Row => ({
  treatment: 'refused',
  only: ['a promise', 'an Observable'],
  outcome: containing('sqliteStore needs a synchronous client'),
  observe: (later) => attempt(() => sqliteStore({ exec: String, prepare: () => prepare(later(() => [])) }).setUp()),
})

/** Publishes one event to `onMessage`, and returns the node's problems. */
const publishTo = async (onMessage: (payload: unknown) => unknown, options?: PubSubOptions): Promise<string[]> => {
  const { cluster, gossip } = loneNode()
  const problems = problemsOf(gossip)
  const pubsub = createPubSub(gossip, options)
  await pubsub.subscribe('posted', onMessage)
  await pubsub.publish('posted', { id: 1 })
  await cluster.advanceByAsync(100)
  return problems
}

export const featureRows: Rows = {
  'Messages.answer(handler)': answer,
  'Messages.answerStream(handler)': answerStream,
  // `TypedMessages` is the same object with stricter types.
  'TypedMessages.answer(handler)': answer,
  'TypedMessages.answerStream(handler)': answerStream,

  'Jobs.once(work)': {
    treatment: 'awaited',
    outcome: containing('boom'),
    observe: (later) => {
      const { cluster, gossip } = loneNode()
      return attempt(() => cluster.settle(createJobs(gossip).once('import', () => later(fail), { maxAttempts: 1 })))
    },
  },
  'Jobs.schedule(work)': {
    treatment: 'awaited',
    outcome: 'Error: boom',
    observe: async (later) => {
      const { cluster, gossip } = loneNode()
      const jobs = createJobs(gossip)
      jobs.schedule('report', '* * * * * *', () => later(fail))
      return String((await cluster.settle(jobs.runs$.pipe(filter(({ kind }) => kind !== 'started')))).error)
    },
  },

  'Store.setUp': storeMethod('setUp'),
  'Store.load': storeMethod('load'),
  'Store.save': storeMethod('save'),
  'Store.list': storeMethod('list'),
  'Store.release': {
    treatment: 'awaited',
    outcome: ['released'],
    observe: async (later) => {
      const { cluster, gossip } = loneNode()
      const steps: string[] = []
      const store = { ...memoryStore(), release: () => later(() => steps.push('released')) }
      await cluster.settle(createSharedMap(gossip, 'flags', { store }).ready())
      await cluster.settle(gossip.leave())
      await cluster.advanceByAsync(100)
      return steps
    },
  },
  'PostgresPool.query': poolMethod('query'),
  'PostgresPool.unsafe': poolMethod('unsafe'),
  'SqliteDatabase.prepare': sqliteMethod((result) => result),
  'SqliteDatabase.prepare().all': sqliteMethod((result) => ({ all: () => result }) as never),

  'GossipPubSub.subscribe(onMessage)': {
    treatment: 'awaited',
    outcome: [containing('"posted" failed: Error: boom')],
    observe: (later) => publishTo(() => later(fail)),
  },
  // As with `JSON.parse`, whatever the reviver returns is the value. GraphQL awaits a field that is a promise.
  'PubSubOptions.reviver': {
    treatment: 'passed on',
    outcome: true,
    observe: async (later) => {
      const user: unknown = later(() => 'ada')
      const payloads: unknown[] = []
      await publishTo((payload) => payloads.push(payload), { reviver: (key, value) => (key === 'id' ? user : value) })
      return (payloads[0] as { id: unknown }).id === user
    },
  },

  'TagHandler.updateTags': {
    treatment: 'awaited',
    outcome: { replayed: ['Error: boom'], local: 'Error: boom' },
    observe: async (later) => {
      const { cluster, gossip } = loneNode()
      const replayed: string[] = []
      // `shareTags` reuses the process's node, so this makes it use the simulated one.
      const nodeKey = Symbol.for('grapevine-rx/next')
      const sharedTags = new SharedTags(gossip, (_, cause) => replayed.push(String(cause)))
      Reflect.set(globalThis, nodeKey, { gossip, sharedTags })
      await cluster.advanceByAsync(5000)
      const handler = await shareTags<TagHandler>({ updateTags: () => later(fail) }, { cluster: 'unused' })
      Reflect.deleteProperty(globalThis, nodeKey)
      return { replayed: [...replayed], local: await attempt(() => cluster.settle(handler.updateTags(['price']))) }
    },
  },
}
