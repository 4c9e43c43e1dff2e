import { isPlatformBrowser } from '@angular/common'
import {
  computed,
  effect,
  type EnvironmentProviders,
  inject,
  InjectionToken,
  Injector,
  makeEnvironmentProviders,
  NgZone,
  PLATFORM_ID,
  runInInjectionContext,
  signal,
  untracked,
  VERSION,
} from '@angular/core'
import { Subject } from 'rxjs'
import { type ClusterFeedMessage, keepAliveMs, topicParameter } from '../feed/message.js'
import type { MembershipEvent } from '../../core/state/events.js'
import { applyMessage, emptyState, type FeedState } from './feed-state.js'
import { type ConnectionState, serverSentEvents } from './server-sent-events.js'

/** Where the feed of the cluster comes from, and how the browser authenticates. */
export interface GossipFeedOptions {
  /** The address of a `clusterFeed` as server-sent events, relative to the page or absolute. */
  readonly url: string
  /**
   * The headers of each attempt to connect. The function runs in an injection context. If it reads a signal before its first
   * `await`, a change of that signal connects again: after a login or a logout, for example.
   *
   * @example () => ({ authorization: `Bearer ${inject(Session).token()}` })
   */
  readonly headers?: (() => Record<string, string> | Promise<Record<string, string>>) | undefined
  /**
   * Whether to send cookies to another origin. The origin of the page always gets them.
   *
   * @defaultValue `false`
   */
  readonly withCredentials?: boolean | undefined
}

/**
 * Connects the application to a feed. All signals share one connection, which opens when something first injects one of them.
 *
 * @throws `Error` with a version of Angular before 20.
 * @example bootstrapApplication(App, { providers: [provideGossip({ url: '/feed' })] })
 */
export const provideGossip = (options: GossipFeedOptions): EnvironmentProviders => {
  if (Number(VERSION.major) < 20) {
    throw new Error(
      `grapevine-rx/angular needs Angular 20 or later, not ${VERSION.full}. Run: ng update @angular/core @angular/cli`,
    )
  }
  return makeEnvironmentProviders([{ provide: CONNECTION, useFactory: () => new Connection(options) }])
}

export const CONNECTION = new InjectionToken<Connection>('the feed of provideGossip')

/** Two missing messages and a margin mean that the connection is dead. */
const silenceMs = 2.5 * keepAliveMs
const maxEvents = 100

/** The connection to a feed, and the data that it has brought. It connects again when the requested topics change. */
export class Connection {
  readonly state = signal<ConnectionState>('connecting')
  readonly data = signal(emptyState)
  readonly events = signal<readonly MembershipEvent[]>([])
  readonly #eventSubject = new Subject<MembershipEvent>()
  readonly events$ = this.#eventSubject.asObservable()
  /** One item for each user of a topic. */
  readonly #requests = signal<readonly { readonly topic: string }[]>([])
  /** The data after a message that the next one continues. The page never shows it. */
  #unfinished: FeedState | undefined

  constructor({ url, headers = () => ({}), withCredentials = false }: GossipFeedOptions) {
    // A server that renders the page sends it without data; the browser fills it in.
    if (!isPlatformBrowser(inject(PLATFORM_ID))) return
    const [zone, injector] = [inject(NgZone), inject(Injector)]
    const fullUrl = computed(() => withTopics(url, new Set(this.#requests().map(({ topic }) => topic))))
    const request = async (): Promise<RequestInit> => ({
      headers: await runInInjectionContext(injector, headers),
      credentials: withCredentials ? 'include' : 'same-origin',
    })
    const onEnd = (state: ConnectionState): void => zone.run(() => this.#end(state))
    // The first attempt calls `headers` inside this effect, so the effect also depends on the signals that `headers` reads.
    effect((onCleanup) => {
      const messages$ = serverSentEvents<ClusterFeedMessage>(fullUrl(), { request, silenceMs, onEnd })
      // With zone.js, the request and its timers would keep the application from becoming stable, which hydration waits for.
      const subscription = zone.runOutsideAngular(() =>
        messages$.subscribe((message) => zone.run(() => this.#receive(message))),
      )
      onCleanup(() => subscription.unsubscribe())
    })
  }

  /** Asks the server for a presence topic, until the returned function is called. */
  requestTopic(topic: string): () => void {
    const request = { topic }
    this.#requests.update((requests) => [...requests, request])
    return () => this.#requests.update((requests) => requests.filter((other) => other !== request))
  }

  #receive(message: ClusterFeedMessage): void {
    this.state.set('open')
    const state = applyMessage((message.kind === 'all' ? undefined : this.#unfinished) ?? untracked(this.data), message)
    this.#unfinished = message.hasMore === true ? state : undefined
    if (this.#unfinished === undefined) this.data.set(state)
    const { events } = message
    if (events === undefined) return
    this.events.update((past) => [...past, ...events].slice(-maxEvents))
    for (const event of events) this.#eventSubject.next(event)
  }

  #end(state: ConnectionState): void {
    this.state.set(state)
    if (state !== 'denied') return
    this.data.set(emptyState)
    this.events.set([])
  }
}

const withTopics = (url: string, topics: ReadonlySet<string>): string => {
  if (topics.size === 0) return url
  const query = new URLSearchParams([...topics].sort().map((topic): [string, string] => [topicParameter, topic]))
  return `${url}${url.includes('?') ? '&' : '?'}${query.toString()}`
}
