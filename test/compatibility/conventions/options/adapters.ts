// The options of the GraphQL, Socket.IO and Angular integrations.
/* eslint-disable @typescript-eslint/no-unsafe-class-instance-assignment -- Angular's injectors only implement their classes */
import '@angular/compiler'
import { once } from 'node:events'
import { mock } from 'node:test'
import {
  createEnvironmentInjector,
  type EnvironmentInjector,
  ErrorHandler,
  Injector,
  NgZone,
  PLATFORM_ID,
  runInInjectionContext,
  ɵChangeDetectionScheduler as ChangeDetectionScheduler,
  ɵEffectScheduler as EffectScheduler,
} from '@angular/core'
import { clusterFeed, type Gossip, type ValuesOptions } from 'grapevine-rx'
import { type GossipFeedOptions, type GossipFeedStream, injectCluster, provideGossip } from 'grapevine-rx/angular'
import { createPubSub, type PubSubOptions } from 'grapevine-rx/graphql'
import { type AdapterOptions, createAdapter } from 'grapevine-rx/socket.io'
import * as t from 'io-ts'
import { noop, of } from 'rxjs'
import { Server } from 'socket.io'
import { IS_PAGE_ACTIVE } from '../../../../src/integrations/angular/page-activity.js'
import { filterSamples, mixedCluster } from './node.js'
import { collect, twoNodes } from './support.js'
import { sampled, table } from './table.js'

/** Returns an iterator's first result, after its node has published an event. A peer may crash before that. */
const eventWith = async (options: PubSubOptions, { hasCrash = false } = {}): Promise<unknown> => {
  const { cluster, a, b } = twoNodes()
  const pubSub = createPubSub(a, options)
  createPubSub(b)
  const next = pubSub.asyncIterableIterator('price').next().catch(String)
  await cluster.advanceByAsync(2000)
  if (hasCrash) cluster.crash('b')
  await cluster.advanceByAsync(60_000)
  await cluster.settle(pubSub.publish('price', 1))
  return cluster.settle(next)
}

export const adapterSamples = { routeByRoom: true, maxPayloadBytes: 5000, maxUnackedBytes: 30_000 }

/** Summarizes what a Socket.IO server sends and reports if it emits large events while its peer is paused. */
export const emissionsOf = async (serverOn: (gossip: Gossip) => Server | Promise<Server>): Promise<unknown> => {
  const { cluster, a, b } = twoNodes()
  const diagnostics = collect(a.diagnostics$)
  const io = await serverOn(a)
  new Server({ adapter: createAdapter(b) }).of('/')
  await cluster.advanceByAsync(3000)
  cluster.pause('b')
  for (let count = 0; count < 6; count++) io.emit('note', 'x'.repeat(20_000))
  await cluster.advanceByAsync(2000)
  return [a.traffic.sent, diagnostics.length]
}

const pageWith = (options: GossipFeedOptions | GossipFeedStream) => {
  const run = <T>(work: () => T): T => work()
  const providers = [
    { provide: ErrorHandler, useValue: { handleError: noop } },
    { provide: NgZone, useValue: { run, runOutsideAngular: run } },
    { provide: PLATFORM_ID, useValue: 'browser' },
    { provide: IS_PAGE_ACTIVE, useValue: of(true) },
    { provide: ChangeDetectionScheduler, useValue: { notify: noop } },
    {
      provide: EffectScheduler,
      useValue: { add: (effect: { run(): void }) => queueMicrotask(() => effect.run()), schedule: noop, remove: noop },
    },
    provideGossip(options),
  ]
  const injector = createEnvironmentInjector(providers, Injector.NULL as EnvironmentInjector)
  return { injector, cluster: runInInjectionContext(injector, () => injectCluster()) }
}

/** Returns the first request that a page makes. */
const requestWith = async (options: GossipFeedOptions): Promise<unknown> => {
  Object.assign(globalThis, { document: { baseURI: 'http://shop/' } })
  const requests = new EventTarget()
  const fetch = mock.method(globalThis, 'fetch', () => new Promise(() => requests.dispatchEvent(new Event('request'))))
  try {
    const { injector } = pageWith(options)
    await once(requests, 'request', { signal: AbortSignal.timeout(10_000) }).finally(() => injector.destroy())
    const [url, init] = fetch.mock.calls[0]!.arguments as [URL, RequestInit]
    return [url.href, init.credentials, [...new Headers(init.headers)]]
  } finally {
    mock.restoreAll()
    Reflect.deleteProperty(globalThis, 'document')
  }
}

const feedOf$ = () => of(...collect(clusterFeed(mixedCluster(), { keys: 'all' }))) as GossipFeedStream['feed$']

export const adapterTables = [
  table<PubSubOptions>('createPubSub', ['PubSubOptions'], {
    failsOn: (given) => eventWith(given('loss'), { hasCrash: true }),
    reviver: (given) => {
      const options = given(() => 'revived')
      // In an object literal, a reviver gets its `this` from `JSON.parse`, so it has to be bound to use its own.
      return eventWith(Object.hasOwn(options, 'reviver') ? { reviver: options.reviver?.bind(options) } : options)
    },
  }),
  table<AdapterOptions>(
    'createAdapter',
    ['AdapterOptions'],
    sampled<AdapterOptions>({ ...adapterSamples, name: 'admin' }, (options) =>
      emissionsOf((gossip) => new Server({ adapter: createAdapter(gossip, options) })),
    ),
  ),
  table<GossipFeedOptions & Partial<GossipFeedStream>>('provideGossip', ['GossipFeedOptions', 'GossipFeedStream'], {
    url: (given) => requestWith(given('/feed')),
    user: async (given) => {
      const user = mock.fn(() => 'ada')
      await requestWith(given(user, { url: '/feed' }))
      return user.mock.callCount()
    },
    headers: (given) => requestWith(given(() => ({ tenant: 'acme' }), { url: '/feed', user: () => 'ada' })),
    withCredentials: (given) => requestWith(given(true, { url: '/feed', user: () => 'ada' })),
    feed$: (given) => pageWith(given(feedOf$())).cluster.members().size,
    schema: (given) => pageWith(given({ load: t.string }, { feed$: feedOf$() })).cluster.values('load')(),
  }),
  table<ValuesOptions>(
    "Angular's values",
    ['ValuesOptions_2'],
    sampled<ValuesOptions>(filterSamples, (options) =>
      pageWith({ feed$: feedOf$() }).cluster.values('load', options)(),
    ),
  ),
]
