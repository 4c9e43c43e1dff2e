import { computed, inject, Injectable, signal } from '@angular/core'
import { toObservable } from '@angular/core/rxjs-interop'
import { debounceTime, Subject, takeUntil } from 'rxjs'
import type { ClusterFeedMessage } from '../../../gossip/feed/message.js'
import { type ConnectionState, serverSentEvents$ } from '../../angular/server-sent-events.js'
import type { HistoryMessage } from '../message.js'
import { History } from './history.js'
import { MapExpiries } from './map-expiries.js'
import { Windows } from './windows.js'

/** The page counts as out of date after this long without a message. The inspector sends one every second. */
const lateMs = 3000
/** The connection is considered dead after this long. */
const silenceMs = 10_000

/** The page is live only while the state is `open`. */
export type StreamState = ConnectionState | 'late' | 'paused' | 'stopped' | 'left'

/** The last moment at which the page was live, in Unix ms on each clock. */
export interface LiveMoment {
  readonly nodeMs: number
  readonly browserMs: number
}

/** The window's only connection to the inspector, which carries both the history and the feed. */
@Injectable({ providedIn: 'root' })
export class Stream {
  readonly #history = inject(History)
  readonly #mapExpiries = inject(MapExpiries)
  readonly #windows = inject(Windows)
  readonly #connection = signal<ConnectionState>('connecting')
  readonly #isLate = signal(false)
  readonly #feed = new Subject<ClusterFeedMessage>()
  readonly #arrivals = new Subject<void>()
  readonly #denials = new Subject<void>()
  /** Whether the current connection has delivered a whole snapshot. */
  #hasSnapshot = false

  readonly feed$ = this.#feed.asObservable()
  /** `undefined` while there's nothing to show: before the first snapshot, and after access was denied. */
  readonly lastLive = signal<LiveMoment | undefined>(undefined)

  readonly state = computed((): StreamState => {
    const connection = this.#connection()
    const node = this.#history.latest()
    if (connection === 'denied') return 'denied'
    if (this.#windows.isPaused()) return 'paused'
    if (node?.status === 'stopped') return node.hasLeft ? 'left' : 'stopped'
    return connection === 'open' && this.#isLate() ? 'late' : connection
  })

  constructor() {
    const isActive$ = toObservable(this.#windows.mayConnect)
    const onEnd = (state: ConnectionState): void => this.#end(state)
    serverSentEvents$<HistoryMessage | ClusterFeedMessage>('history?feed', { isActive$, silenceMs, onEnd })
      .pipe(takeUntil(this.#denials)) // the browser would prompt for the password on every retry
      .subscribe((message) => this.#receive(message))
    this.#arrivals.pipe(debounceTime(lateMs)).subscribe(() => this.#isLate.set(true))
  }

  #receive(message: HistoryMessage | ClusterFeedMessage): void {
    if ('node' in message) {
      this.#history.receive(message)
      // Each connection starts with the full history, and the feed's snapshot follows.
      if (message.series !== undefined) {
        this.#hasSnapshot = false
        this.#connection.set('connecting')
      }
    } else {
      this.#mapExpiries.receive(message, Date.now())
      this.#feed.next(message)
      if (message.hasMore !== true) this.#hasSnapshot = true
    }
    if (!this.#hasSnapshot) return
    this.#connection.set('open')
    this.#isLate.set(false)
    this.#arrivals.next()
    this.lastLive.set({ nodeMs: this.#history.node().at, browserMs: Date.now() })
  }

  #end(state: ConnectionState): void {
    this.#connection.set(state)
    if (state !== 'denied') return
    this.lastLive.set(undefined)
    this.#denials.next()
  }
}
