// The options of everything that shows a node's state to the outside, and of its shutdown.
import { once } from 'node:events'
import { createServer, get, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { mock } from 'node:test'
import {
  clusterFeed,
  type ClusterFeedOptions,
  createGossip,
  type Gossip,
  type Json,
  type MapFeedOptions,
  type PresenceFeedOptions,
  record,
  type RecordOptions,
  type ShutdownOptions,
  shutDownOnSignal,
} from 'grapevine-rx'
import { inspect, type InspectedMap, type Inspector, type InspectorOptions } from 'grapevine-rx/inspector'
import { createJobs } from 'grapevine-rx/jobs'
import { createPresence } from 'grapevine-rx/presence'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { Registry } from '@prometheus-io/client'
import { noop } from 'rxjs'
import { HttpConnections } from '../../../../src/gossip/shutdown/http-connections.js'
import { KillDeadline } from '../../../../src/gossip/shutdown/kill-deadline.js'
import { collect, oneNode, twoNodes } from './support.js'
import { type Rows, table } from './table.js'

type FeedOptions = ClusterFeedOptions<Record<string, Json>, Json>

const mapOf = (gossip: Gossip): InspectedMap => {
  const from = createSharedMap(gossip, 'flags')
  from.set('dark', true)
  return { from, keys: 'all' }
}

const presenceOf = (gossip: Gossip): PresenceFeedOptions<Json> => {
  const from = createPresence(gossip)
  from.track('lobby', 'ada', 'away')
  return { from, url: '/?topic=lobby', allow: () => true, select: 'all' }
}

/** Returns a feed's messages, from a node that drains and then writes. */
const feedWith = async (optionsFor: (gossip: Gossip) => FeedOptions): Promise<unknown> => {
  const { cluster, a } = twoNodes()
  const messages = collect(clusterFeed(a, optionsFor(a)))
  await cluster.advanceByAsync(2000)
  void a.drain()
  a.set('load', 1)
  await cluster.advanceByAsync(1000)
  return messages
}

/** The row for one part of a group whose parts are all required. */
const partOf =
  <O>(create: (gossip: Gossip) => O, name: keyof O, toFeed: (group: O) => FeedOptions, value?: unknown) =>
  (given: (value: never, others: Partial<O>) => O) =>
    feedWith((a) => {
      const { [name]: usual, ...others } = create(a)
      return toFeed(given((value ?? usual) as never, others as Partial<O>))
    }).catch(() => 'required')

const recordingWith = (options: RecordOptions): unknown => {
  const { a } = twoNodes()
  a.set('token', 'secret')
  return collect(record(a, options))
}

/** Summarizes the response to a request, and closes the inspector. Only writes carry the token. */
export const responseOf = async (inspector: Inspector, path: string, method = 'GET'): Promise<unknown> => {
  const response = await fetch(new URL(path, inspector.url), {
    method,
    headers: method === 'GET' ? {} : { authorization: `Bearer ${token}` },
  })
  const text = path === 'recording' ? await response.text() : await response.body?.cancel()
  await inspector.close()
  return [response.status, text?.includes('secret')]
}

export const token = 'a-token-that-is-long-enough-for-the-inspector'

/** The rows for the options that `inspect` and `InspectorModule` share. */
export const serverRows = (
  open: (options: InspectorOptions) => Promise<Inspector>,
): Rows<Omit<InspectorOptions, 'maps' | 'jobs'>> => ({
  port: async (given) => {
    const taken = createServer().listen(0, '127.0.0.1')
    await once(taken, 'listening')
    const opened = open(given((taken.address() as AddressInfo).port))
    return opened
      .then(
        (inspector) => inspector.close(),
        (error: unknown) => (error as Error).name,
      )
      .finally(() => taken.close())
  },
  host: async (given) => (await open(given('0.0.0.0'))).close(),
  token: async (given) => responseOf(await open(given(token)), 'metrics'),
  registry: async (given) => {
    const registry = new Registry()
    const inspector = await open(given(registry))
    const isUsed = registry.getMetricsAsArray().length > 0
    return inspector.close().then(() => isUsed)
  },
  record: async (given) => responseOf(await open(given({ keys: 'all' })), 'recording'),
})

const recordedWith = async (options: NonNullable<InspectorOptions['record']>): Promise<unknown> => {
  const gossip = oneNode()
  gossip.set('token', 'secret')
  return responseOf(await inspect(gossip, { record: options }), 'recording')
}

/** Shuts a real node down while it serves an event stream. Returns what happened, and the time that each step was given. */
const shutDownWith = async (optionsFor: (usual: ShutdownOptions, note: () => Promise<void>) => ShutdownOptions) => {
  const server = createServer((_, response: ServerResponse) =>
    response.writeHead(200, { 'content-type': 'text/event-stream' }).write('\n'),
  )
  const gossip = createGossip({ cluster: 'test' })
  const note = mock.fn(() => Promise.resolve())
  const exit = mock.method(process, 'exit', noop as never)
  const drain = mock.method(KillDeadline.prototype, 'drain')
  const leave = mock.method(gossip, 'leave')
  const finish = mock.method(HttpConnections.prototype, 'finish$')
  const listeners = process.listenerCount('SIGURG')
  shutDownOnSignal(
    gossip,
    optionsFor({ server, exit: false, signals: ['SIGURG'], delayMs: 0, eventStreamsMs: 0 }, () => note()),
  )
  await Promise.all([gossip.start(), once(server.listen(0, '127.0.0.1'), 'listening')])
  const request = get({ host: '127.0.0.1', port: (server.address() as AddressInfo).port }).on('error', noop)
  await once(request, 'response')
  const hasListener = process.emit('SIGURG')
  while (process.listenerCount('SIGURG') > listeners)
    await new Promise((resolve) => process.once('removeListener', resolve))
  const [delayMs, timeout, eventStreamsMs] = [drain, leave, finish].map(({ mock }) => mock.calls[0]?.arguments.at(-1))
  const effects = { hasListener, isOpen: server.listening, notes: note.mock.callCount(), exits: exit.mock.callCount() }
  mock.restoreAll()
  request.destroy()
  server.close()
  await gossip.stop()
  return { ...effects, delayMs, timeout, eventStreamsMs }
}

const sampleMs = 99

const shutdownRow =
  <K extends keyof ShutdownOptions>(name: K, sample?: (note: () => Promise<void>) => ShutdownOptions[K]) =>
  (given: (value: never, others: ShutdownOptions) => ShutdownOptions) =>
    shutDownWith(({ [name]: usual, ...others }, note) => given((sample?.(note) ?? usual) as never, others))

export const outputTables = [
  table<FeedOptions>('clusterFeed', ['ClusterFeedOptions'], {
    keys: (given) => feedWith(() => given('all')),
    families: (given) => feedWith(() => given(['lo*'])),
    maps: (given) => feedWith((a) => given({ flags: mapOf(a) })),
    presence: (given) => feedWith((a) => given(presenceOf(a))),
    endsAt: (given) => feedWith(() => given('stopped', { keys: 'all' })),
  }),
  table<MapFeedOptions>('clusterFeed({ maps })', ['MapFeedOptions'], {
    from: partOf<MapFeedOptions>(mapOf, 'from', (flags) => ({ maps: { flags } })),
    keys: partOf<MapFeedOptions>(
      mapOf,
      'keys',
      (flags) => ({ maps: { flags } }),
      () => true,
    ),
  }),
  table<PresenceFeedOptions<Json>>('clusterFeed({ presence })', ['PresenceFeedOptions'], {
    from: (given) =>
      partOf(presenceOf, 'from', (presence) => ({ presence }))(given).then((messages) =>
        JSON.stringify(messages).includes('away'),
      ),
    url: partOf(presenceOf, 'url', (presence) => ({ presence })),
    allow: partOf(presenceOf, 'allow', (presence) => ({ presence })),
    select: partOf(
      presenceOf,
      'select',
      (presence) => ({ presence }),
      () => 'busy',
    ),
  }),
  table<RecordOptions>('record', ['RecordOptions'], {
    keys: (given) => recordingWith(given('all')),
    families: (given) => recordingWith(given(['tok*'], { keys: [] })),
    redact: (given) => recordingWith(given(() => 'hidden', { keys: 'all' })),
    maxBytes: (given) => recordingWith(given(1, { keys: 'all' })),
  }),
  table<InspectorOptions>('inspect', ['InspectorOptions'], {
    ...serverRows((options) => inspect(oneNode(), options)),
    maps: async (given) => {
      const { cluster, a } = twoNodes()
      const flags = mapOf(a)
      await cluster.advanceByAsync(2000)
      const time = cluster.autoAdvance()
      return responseOf(await inspect(a, given({ flags }, { token })), 'maps/flags/dark', 'DELETE').finally(() =>
        time.unsubscribe(),
      )
    },
    jobs: async (given) => {
      const gossip = oneNode()
      const { statuses$ } = createJobs(gossip)
      const subscribe = mock.method(statuses$, 'subscribe')
      await (await inspect(gossip, given({ statuses$ }))).close()
      return subscribe.mock.callCount() > 0
    },
  }),
  table<NonNullable<InspectorOptions['record']>>('inspect({ record })', [], {
    keys: (given) => recordedWith(given('all')),
    families: (given) => recordedWith(given(['*'], { keys: [] })),
    redact: (given) => recordedWith(given(() => 'hidden', { keys: 'all' })),
  }),
  table<ShutdownOptions>('shutDownOnSignal', ['ShutdownOptions'], {
    server: shutdownRow('server'),
    signals: shutdownRow('signals'),
    exit: shutdownRow('exit'),
    cleanup: shutdownRow('cleanup', (note) => note),
    closeServer: shutdownRow('closeServer', (note) => note),
    delayMs: shutdownRow('delayMs', () => sampleMs),
    timeoutMs: shutdownRow('timeoutMs', () => 9000),
    eventStreamsMs: shutdownRow('eventStreamsMs', () => sampleMs),
  }),
]
