import { computed, inject, Injectable, signal, untracked } from '@angular/core'
import { type Span, spansMs } from '../message.js'
import { History } from './history.js'

/** Navigation state. The selected node and time range are stored in the URL, so links and the back button work. */
@Injectable({ providedIn: 'root' })
export class View {
  readonly #history = inject(History)
  readonly #parameters = signal(readAddress())

  /** The time that the pointer is hovering over. Every chart shows a cursor at this time. */
  readonly cursorAt = signal<number | undefined>(undefined)
  /** The member whose page is open; `undefined` for the overview. */
  readonly peer = computed(() => this.#parameters().get('node') ?? undefined)

  readonly span = computed(() => {
    const span = this.#parameters().get('span') ?? ''
    return Object.hasOwn(spansMs, span) ? (span as Span) : this.#firstSpan()
  })

  /** The charts' start and end times. A short history is stretched to fill more of the width. */
  readonly period = computed(() => {
    const { at, recordedSince } = this.#history.node()
    const spanMs = spansMs[this.span()]
    return { from: Math.max(at - spanMs, Math.min(recordedSince, at - spanMs / 5)), to: at }
  })

  readonly samples = computed(() => {
    const { from, to } = this.period()
    return this.#history.series()[this.span()].filter(({ at }) => at >= from && at <= to)
  })

  /**
   * The default time range. It's one hour, unless the history is much shorter than that or the last failure was over an
   * hour ago. The range is chosen only once, so the charts don't jump.
   */
  readonly #firstSpan = computed(() =>
    untracked((): Span => {
      const { at, recordedSince } = this.#history.node()
      if (at - recordedSince < spansMs['5m']) return '5m'
      const failures = this.#history.events().filter(({ kind }) => kind === 'failed')
      const ageMs = at - Math.max(...failures.map((failure) => failure.at))
      return ageMs > spansMs['1h'] && ageMs < spansMs['24h'] ? '24h' : '1h'
    }),
  )

  constructor() {
    addEventListener('hashchange', () => {
      const before = this.peer()
      this.#parameters.set(readAddress())
      this.cursorAt.set(undefined)
      if (this.peer() !== before) scrollTo(0, 0)
    })
  }

  /** Returns a link to the current view with one parameter changed. */
  linkTo(name: 'node' | 'span', value: string | undefined): string {
    const parameters = new URLSearchParams(this.#parameters())
    if (value === undefined) parameters.delete(name)
    else parameters.set(name, value)
    return `#${parameters.toString()}`
  }
}

const readAddress = (): URLSearchParams => new URLSearchParams(location.hash.slice(1))
