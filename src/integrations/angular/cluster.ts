import { isPlatformBrowser } from '@angular/common'
import {
  computed,
  DestroyRef,
  type EnvironmentProviders,
  inject,
  InjectionToken,
  makeEnvironmentProviders,
  NgZone,
  PLATFORM_ID,
  type Signal,
  signal,
} from '@angular/core'
import { type Observable, Subject } from 'rxjs'
import type { MembershipEvent } from '../../core/events.js'
import type { ClusterFeedMessage, MemberView } from '../../api/feed/message.js'
import { serverSentEvents } from './server-sent-events.js'

/** Where the feed of the cluster comes from. */
export interface GossipFeedOptions {
  /** The address of a `clusterFeed` as server-sent events, relative to the page or absolute. */
  readonly url: string
}

/** - `connecting`: no message has arrived yet. - `open`: live. - `lost`: the members are the last known ones. */
export type ConnectionState = 'connecting' | 'open' | 'lost'

/** The cluster as signals. */
export interface Cluster<V extends object> {
  /** All members by name, with their values. */
  readonly members: Signal<ReadonlyMap<string, MemberView<V>>>
  /** The members that are alive, sorted by name. */
  readonly live: Signal<readonly MemberView<V>[]>
  /** The value of each live member that has published this key, by name. */
  values<K extends keyof V & string>(key: K): Signal<ReadonlyMap<string, V[K]>>
  readonly connection: Signal<ConnectionState>
  /** The latest membership events, newest last, at most 100. */
  readonly events: Signal<readonly MembershipEvent[]>
  /** The same events as they arrive. */
  readonly events$: Observable<MembershipEvent>
}

/** The server sends a message at least every 10 s; twice that and a margin means that the connection is dead. */
const silenceMs = 25_000
const maxEvents = 100

const CLUSTER = new InjectionToken<Cluster<Record<string, unknown>>>('the cluster of provideGossip')

/**
 * Connects the application to a cluster feed. The connection opens when something first injects the cluster.
 *
 * @example bootstrapApplication(App, { providers: [provideGossip({ url: '/cluster' })] })
 */
export const provideGossip = (options: GossipFeedOptions): EnvironmentProviders =>
  makeEnvironmentProviders([{ provide: CLUSTER, useFactory: () => connect(options) }])

/**
 * The cluster of the application, in an injection context.
 *
 * @example readonly loads = injectCluster<{ load: number }>().values('load')
 */
export const injectCluster = <V extends object = Record<string, unknown>>(): Cluster<V> =>
  inject(CLUSTER) as unknown as Cluster<V>

const connect = <V extends object>({ url }: GossipFeedOptions): Cluster<V> => {
  const members = signal<ReadonlyMap<string, MemberView<V>>>(new Map())
  const events = signal<readonly MembershipEvent[]>([])
  const connection = signal<ConnectionState>('connecting')
  const eventSubject = new Subject<MembershipEvent>()

  const take = (message: ClusterFeedMessage<V>): void => {
    members.update((known) => apply(known, message))
    if (message.events.length === 0) return
    events.update((past) => [...past, ...message.events].slice(-maxEvents))
    for (const event of message.events) eventSubject.next(event)
  }
  // A server that renders the page sends it without members; the browser fills them in.
  if (isPlatformBrowser(inject(PLATFORM_ID))) {
    const onConnection = (isOpen: boolean): void => connection.set(isOpen ? 'open' : 'lost')
    const messages$ = serverSentEvents<ClusterFeedMessage<V>>(url, silenceMs, onConnection)
    // With zone.js, the timers of the connection would keep the application from becoming stable, which hydration waits for.
    const zone = inject(NgZone)
    const subscription = zone.runOutsideAngular(() => messages$.subscribe((message) => zone.run(() => take(message))))
    inject(DestroyRef).onDestroy(() => subscription.unsubscribe())
  }
  const live = computed(() =>
    [...members().values()]
      .filter(({ status }) => status === 'alive')
      .sort((one, other) => one.name.localeCompare(other.name)),
  )
  return {
    members: members.asReadonly(),
    live,
    values: (key) => computed(() => valuesOf(live(), key)),
    connection: connection.asReadonly(),
    events: events.asReadonly(),
    events$: eventSubject.asObservable(),
  }
}

const apply = <V extends object>(
  known: ReadonlyMap<string, MemberView<V>>,
  { kind, members, forgotten }: ClusterFeedMessage<V>,
): ReadonlyMap<string, MemberView<V>> => {
  if (kind === 'changes' && members.length + forgotten.length === 0) return known
  const next = new Map(kind === 'all' ? [] : known)
  for (const member of members) next.set(member.name, member)
  for (const name of forgotten) next.delete(name)
  return next
}

const valuesOf = <V extends object, K extends keyof V & string>(
  members: readonly MemberView<V>[],
  key: K,
): ReadonlyMap<string, V[K]> => {
  const values = new Map<string, V[K]>()
  for (const { name, values: published } of members) {
    const value = published[key]
    if (value !== undefined) values.set(name, value)
  }
  return values
}
