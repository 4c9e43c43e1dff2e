import { isPlatformBrowser } from '@angular/common'
import {
  computed,
  DestroyRef,
  effect,
  ErrorHandler,
  inject,
  InjectionToken,
  Injector,
  NgZone,
  PLATFORM_ID,
  signal,
  untracked,
} from '@angular/core'
import {
  BehaviorSubject,
  defer,
  distinctUntilChanged,
  filter,
  finalize,
  interval,
  map,
  noop,
  type Observable,
  of,
  Subject,
  type Subscription,
  switchMap,
} from 'rxjs'
import { type ClusterFeedMessage, keepAliveMs, topicParameter } from '../../gossip/feed/message.js'
import type { MembershipEvent } from '../../gossip/core/state/events.js'
import { type ConnectionState, serverSentEvents$ } from './server-sent-events.js'
import { DeniedLogins } from './denied-logins.js'
import { DeniedError, LastingError, RequestError, WebPageError } from './event-request.js'
import { FeedCredentials } from './feed-credentials.js'
import { headersChanges$ } from './feed-headers.js'
import {
  checkUrl,
  type GossipFeedOptions,
  type GossipFeedStream,
  hasOwnFeed,
  missingUserError,
  neverConnectedError,
} from './feed-options.js'
import { FeedReader } from './feed-reader.js'
import { decoderOf } from './feed-schema.js'
import { applyMessage, emptyState, type FeedState, versionError } from './feed-state.js'
import { FeedUser, isNobody, type Login } from './feed-user.js'
import { IS_PAGE_ACTIVE } from './page-activity.js'

export const CONNECTION = new InjectionToken<Connection>('the feed connection from provideGossip()')

/** The connection is considered dead after two missed keep-alives, plus a margin. */
const silenceMs = 2.5 * keepAliveMs
/** How often we call a `user` function that has failed. */
const userRetryMs = 1000
/** A page without `user` that has never connected reports this failed request, which comes after about 12 s. */
const reportedFailure = 6
const maxEvents = 100
const noEvents: readonly MembershipEvent[] = Object.freeze([])

/** Holds the feed connection and the data received. Reconnects when the user, headers or topics change. */
export class Connection {
  /** A guest's denial says nothing about a user who has logged in since, even if our effect hasn't run yet. */
  readonly state = computed((): ConnectionState => {
    const state = this.#state()
    return state === 'denied' && this.#hasGuestLoggedIn() ? 'connecting' : state
  })
  // Effects run some time after a login. These two hide the last user's data until ours has cleared it.
  readonly data = computed(() => (this.#data() === emptyState || this.#isOwner() ? this.#data() : emptyState))
  readonly events = computed(() => (this.#events() === noEvents || this.#isOwner() ? this.#events() : noEvents))
  readonly data$: Observable<FeedState>
  readonly #state = signal<ConnectionState>('connecting')
  readonly #data = signal(emptyState)
  readonly #events = signal(noEvents)
  /** The login that our data belongs to. Unset if the application supplies the feed. */
  readonly #owner = signal<{ readonly user: FeedUser; readonly login: Login } | undefined>(undefined)
  readonly #eventSubject = new Subject<MembershipEvent>()
  readonly events$ = this.#eventSubject.asObservable()
  /** One entry per active request, so a topic may appear more than once. */
  readonly #requests = signal<readonly { readonly topic: string }[]>([])
  /** Error messages already reported to the `ErrorHandler` since the feed last worked. */
  readonly #reported = new Set<string>()
  readonly #deniedLogins = new DeniedLogins()
  #hasConnected = false
  readonly #reader: FeedReader
  readonly #zone = inject(NgZone)
  readonly #injector = inject(Injector)
  readonly #destroyRef = inject(DestroyRef)

  constructor(readonly options: GossipFeedOptions | GossipFeedStream) {
    const decode = options.schema && decoderOf(options.schema, (error) => this.#report(error))
    this.#reader = new FeedReader(decode)
    this.data$ = defer(() => {
      untracked(() => {
        if (this.#data() !== emptyState && !this.#isOwner()) this.#clear()
      })
      return this.#reader.state$
    })
    this.#destroyRef.onDestroy(() => {
      this.#reader.close()
      this.#eventSubject.complete()
    })
    this.#reader.state$.subscribe((data) => this.#data.set(data))
    if (hasOwnFeed(options)) this.#follow(options)
    else if (isPlatformBrowser(inject(PLATFORM_ID))) this.#connect(options)
    else {
      // There is no data during server-side rendering. Angular waits for every resource and resolver before it sends
      // the page, and those may be waiting on our streams, so all streams must complete.
      this.data$ = of(applyMessage(emptyState, { kind: 'all' }, Date.now()))
      this.#eventSubject.complete()
    }
  }

  /** Asks for a presence topic until the returned function is called. */
  requestTopic(topic: string): () => void {
    const request = { topic }
    this.#requests.update((requests) => [...requests, request])
    return () => this.#requests.update((requests) => requests.filter((other) => other !== request))
  }

  #follow({ feed$ }: GossipFeedStream): void {
    const subscription = this.#read(
      feed$.pipe(
        map((message) => JSON.parse(JSON.stringify(message)) as ClusterFeedMessage),
        finalize(() => this.#state.set('lost')),
      ),
    )
    this.#destroyRef.onDestroy(() => subscription.unsubscribe())
  }

  #connect(given: GossipFeedOptions): void {
    const { url, withCredentials } = given
    const headers = given.headers?.bind(given) ?? (() => ({}))
    checkUrl(url)
    // We can't see a cookie change, so without `user`, the next person to log in would keep this one's feed.
    const isAnonymous = given.user === undefined
    const user = new FeedUser(given.user?.bind(given) ?? noop, this.#injector)
    const fullUrl = computed(() => withTopics(url, new Set(this.#requests().map(({ topic }) => topic))))
    let failedRequests = 0
    const options = {
      withCredentials,
      isActive$: inject(IS_PAGE_ACTIVE),
      silenceMs,
      checkFirst: checkVersion,
      onEnd: (state: ConnectionState) => {
        user.recheck()
        this.#zone.run(() => this.#end(state))
      },
      onError: (error: unknown) => {
        const mayNeedLogin = error instanceof DeniedError || error instanceof WebPageError
        if (isAnonymous && mayNeedLogin) this.#reportOnce(missingUserError(error))
        else if (error instanceof LastingError) this.#reportOnce(error)
        else if (isAnonymous && !this.#hasConnected && error instanceof RequestError) {
          failedRequests++
          if (failedRequests === reportedFailure) this.#report(neverConnectedError(error))
        }
      },
    }
    const urls = new BehaviorSubject(untracked(fullUrl))
    effect(() => {
      const current = fullUrl()
      untracked(() => this.#zone.runOutsideAngular(() => urls.next(current)))
    })
    const credentials = new FeedCredentials(user, {
      onOutdated: () => this.#reader.markOutdated(),
      onHandover: () => this.#zone.run(() => this.#startOver()),
    })
    const messagesOf$ = (login: Login): Observable<ClusterFeedMessage> => {
      const requests = credentials.requestsOf(login)
      return headersChanges$(headers, this.#injector).pipe(
        switchMap((change) => {
          if (change.hasFailed) this.#reader.markOutdated()
          const request = {
            ...options,
            omitsCookies: isAnonymous || requests.omitsCookies,
            headers: () => requests.headers$(change.headers),
          }
          return urls.pipe(
            distinctUntilChanged(),
            switchMap((current) => serverSentEvents$<ClusterFeedMessage>(current, request)),
          )
        }),
      )
    }
    effect((onCleanup) => {
      const login = user.login()
      const subscription = untracked(() => this.#connectAs(user, login, messagesOf$(login)))
      onCleanup(() => subscription.unsubscribe())
    })
  }

  /** Drops the last user's data, and reads the feed for a new login. */
  #connectAs(user: FeedUser, login: Login, messages$: Observable<ClusterFeedMessage>): Subscription {
    const wasGuest = this.#hasGuestLoggedIn()
    if (wasGuest) this.#state.set('connecting')
    this.#startOver()
    this.#owner.set({ user, login })
    if ('error' in login) {
      this.#state.set('lost')
      this.#report(login.error)
      return this.#zone.runOutsideAngular(() => interval(userRetryMs).subscribe(() => user.recheck()))
    }
    const paced$ = wasGuest ? this.#deniedLogins.afterBackoff$(messages$) : messages$
    // Drop a message that arrives after the user has changed, but before our effect has run again.
    return this.#read(paced$.pipe(filter(() => user.recheck() === login)))
  }

  #startOver(): void {
    this.#clear()
    // Keep `denied`. An effect that reacts to it by logging in again would otherwise loop without any backoff.
    if (untracked(this.#state) !== 'denied') this.#state.set('connecting')
  }

  /** Whether the connection still belongs to a guest, although someone has logged in. */
  #hasGuestLoggedIn(): boolean {
    const owner = this.#owner()
    return owner !== undefined && isNobody(owner.login) && !isNobody(owner.user.login())
  }

  #isOwner(): boolean {
    const owner = this.#owner()
    return owner === undefined || owner.user.login() === owner.login
  }

  /**
   * Subscribes outside Angular's zone. Otherwise, the request and timers would keep the app from becoming stable,
   * blocking hydration.
   */
  #read(messages$: Observable<ClusterFeedMessage>): Subscription {
    return this.#zone.runOutsideAngular(() =>
      messages$.subscribe({
        next: (message) => this.#zone.run(() => this.#receive(message)),
        error: (error: unknown) => this.#report(error),
      }),
    )
  }

  #receive(message: ClusterFeedMessage): void {
    // Don't report `open` while still showing old data: keep-alives and partial snapshots may arrive first.
    if (message.hasMore !== true) this.#state.set('open')
    this.#hasConnected = true
    this.#deniedLogins.accept(untracked(this.#owner)?.login)
    this.#reported.clear()
    this.#reader.receive(message, Date.now())
    const { events, hasMore } = message
    if (events === undefined) {
      // A feed has events only if it has members. Without them, the server no longer lets us see the old events.
      const { isSnapshot, members } = untracked(this.#data)
      if (hasMore !== true && isSnapshot && members.size === 0) this.#events.set(noEvents)
      return
    }
    this.#events.update((past) => Object.freeze([...past, ...events].slice(-maxEvents)))
    for (const event of events) this.#eventSubject.next(event)
  }

  #reportOnce(error: Error): void {
    if (this.#reported.has(error.message)) return
    this.#reported.add(error.message)
    this.#report(error)
  }

  /**
   * Looks up the handler only now, because it may depend on the feed, for example to read a flag. A feed may fail while
   * the application is being destroyed, when the lookup would throw.
   */
  #report(error: unknown): void {
    if (!this.#destroyRef.destroyed) this.#injector.get(ErrorHandler).handleError(error)
  }

  #end(state: ConnectionState): void {
    this.#state.set(state)
    if (state === 'denied') this.#deniedLogins.deny(untracked(this.#owner)?.login)
    if (state === 'denied' || this.#reader.isOutdated) this.#clear()
  }

  #clear(): void {
    this.#reader.clear()
    this.#events.set(noEvents)
  }
}

/**
 * Throws on a version mismatch. The client keeps its data and retries, since another server may still be compatible
 * during a deploy.
 */
const checkVersion = (message: ClusterFeedMessage): void => {
  const error = versionError(message)
  if (error !== undefined) throw error
}

const withTopics = (url: string, topics: ReadonlySet<string>): string => {
  if (topics.size === 0) return url
  const query = new URLSearchParams([...topics].sort().map((topic): [string, string] => [topicParameter, topic]))
  return `${url}${url.includes('?') ? '&' : '?'}${query.toString()}`
}
