import { computed, Injectable, signal } from '@angular/core'
import { distinct, elementAt, filter, fromEvent, interval, map, merge, of, repeat, switchMap, timeout } from 'rxjs'

/**
 * How many windows may be connected at a time. Browsers allow six connections per host, and a new window needs a free
 * one to load at all.
 */
export const maxConnectedWindows = 5

/** How often a visible window announces its turn. */
const announceMs = 1000
/** How long we count announcements before we conclude that a connection is free. */
const countMs = 3 * announceMs

/** A visible window's turn, or a request that all of them announce theirs now. */
type Message = number | 'roll call'

/**
 * Shares the browser's connections among this dashboard's windows. The ones that were shown most recently get them.
 *
 * We count the windows that keep announcing themselves, because one that closes or crashes may not say goodbye. Web
 * Locks would be simpler, but browsers don't offer them over plain HTTP, except on localhost.
 */
@Injectable({ providedIn: 'root' })
export class Windows {
  readonly #channel = new BroadcastChannel('grapevine-rx dashboard')
  readonly #isVisible = signal(false)
  /** When this window asked to connect, in Unix ms. A random fraction makes it unique. */
  #turn = 0

  /** Whether this window has given its connection to another. */
  readonly isPaused = signal(false)
  /** Hidden tabs disconnect too, and reload everything when they're shown again. */
  readonly mayConnect = computed(() => this.#isVisible() && !this.isPaused())

  constructor() {
    const messages$ = fromEvent<MessageEvent<Message>>(this.#channel, 'message').pipe(map(({ data }) => data))
    const rollCalls$ = messages$.pipe(filter((message) => message === 'roll call'))
    const isOutnumbered$ = messages$.pipe(
      filter((message) => message !== 'roll call' && message > this.#turn),
      distinct(),
      elementAt(maxConnectedWindows - 1),
      map(() => true),
      timeout({ first: countMs, with: () => of(false) }),
      repeat(),
    )
    // Every later turn starts with a roll call. Count from there, so that windows that have since closed are left out.
    rollCalls$.pipe(switchMap(() => isOutnumbered$)).subscribe((isOutnumbered) => this.isPaused.set(isOutnumbered))
    merge(rollCalls$, interval(announceMs)).subscribe(() => this.#announce(this.#turn))
    document.addEventListener('visibilitychange', () => this.takeTurn())
    this.takeTurn()
  }

  /** Gives up this window's turn, and takes a new one if the window is visible. */
  takeTurn(): void {
    this.#isVisible.set(!document.hidden)
    this.isPaused.set(false)
    // eslint-disable-next-line no-restricted-properties -- orders windows that open in the same millisecond
    this.#turn = Date.now() + Math.random()
    this.#announce('roll call')
    this.#announce(this.#turn)
  }

  #announce(message: Message): void {
    if (this.#isVisible()) this.#channel.postMessage(message)
  }
}
