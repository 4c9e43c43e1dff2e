import { computed, Injectable, signal } from '@angular/core'

/**
 * How many windows may be connected at a time. Browsers allow six connections per host, and a new window needs a free
 * one to load at all.
 */
export const maxConnectedWindows = 5

interface Announcement {
  /** When the window asked to connect, in Unix ms. A random fraction makes it unique. */
  readonly turn: number
  readonly isVisible: boolean
}

/** Shares the browser's connections among this dashboard's windows. The ones that were shown most recently get them. */
@Injectable({ providedIn: 'root' })
export class Windows {
  readonly #channel = new BroadcastChannel('grapevine-rx dashboard')
  readonly #isVisible = signal(false)
  /** The turns of the visible windows that asked after this one. */
  readonly #laterTurns = signal<readonly number[]>([])
  #turn = 0

  /** Whether this window has given its connection to another. */
  readonly isPaused = computed(() => this.#laterTurns().length >= maxConnectedWindows)
  /** Hidden tabs disconnect too, and reload everything when they're shown again. */
  readonly mayConnect = computed(() => this.#isVisible() && !this.isPaused())

  constructor() {
    this.#channel.onmessage = ({ data: { turn, isVisible } }: MessageEvent<Announcement>) => {
      if (turn <= this.#turn) return
      this.#laterTurns.update((turns) => (isVisible ? [...turns, turn] : turns.filter((other) => other !== turn)))
    }
    document.addEventListener('visibilitychange', () => this.takeTurn())
    this.takeTurn()
  }

  /** Gives up this window's turn, and takes a new one if the window is visible. */
  takeTurn(): void {
    this.#announce(false)
    this.#isVisible.set(!document.hidden)
    this.#laterTurns.set([])
    // eslint-disable-next-line no-restricted-properties -- orders windows that open in the same millisecond
    this.#turn = Date.now() + Math.random()
    if (!document.hidden) this.#announce(true)
  }

  #announce(isVisible: boolean): void {
    this.#channel.postMessage({ turn: this.#turn, isVisible } satisfies Announcement)
  }
}
