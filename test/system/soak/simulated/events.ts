import { minuteMs, type Time } from './time.js'

/** Something that a stream emits, such as a `gap` for `pod-3`. */
export type Event = readonly [kind: string, subject: string | undefined]

/** The time window in which an event may occur, relative to now. */
interface Window {
  readonly afterMs?: number
  readonly withinMs: number
  /** A later deadline for nodes that aren't required to see the event. */
  readonly othersWithinMs?: number
}

interface Cause {
  readonly fromMs: number
  /** The nodes that have seen the event. Absent if the event may repeat. */
  readonly seenBy?: Set<string>
}

/** A wildcard subject. A cause with this subject explains all events of its kind. */
export const anySubject = '*'

/** Matches each event to a recent cause. Reports events that have no cause, and expected events that never occur. */
export class Events {
  /** The number of events that were matched to a cause. */
  explained = 0
  readonly #causes = new Map<string, Set<Cause>>()
  readonly #muted = new Set<string>()

  constructor(
    private readonly time: Time,
    private readonly isServing: (node: string) => boolean,
    private readonly report: (kind: string, problem: string) => void,
  ) {}

  /**
   * Requires these nodes to see the event, unless they stop before the window closes. Other nodes may see it too, but
   * no node may see it twice.
   */
  expect(event: Event, nodes: readonly string[], window: Window): void {
    const seenBy = new Set<string>()
    this.#open(event, window, seenBy)
    this.time.after(window.withinMs, () => {
      for (const node of nodes) {
        if (seenBy.has(node) || !this.isServing(node)) continue
        this.report(
          `no ${event[0]}`,
          `${node} has not seen "${keyOf(event)}" within ${window.withinMs} ms of its cause`,
        )
      }
    })
  }

  /** Allows any node to see the event any number of times within the window. */
  allow(event: Event, window: Window): void {
    this.#open(event, window)
  }

  /** Ignores events from a killed node. Unlike a real process, it keeps emitting while the simulator stops it. */
  mute(node: string): void {
    this.#muted.add(node)
    this.time.after(minuteMs, () => this.#muted.delete(node))
  }

  saw(node: string, event: Event, detail?: string): void {
    if (this.#muted.has(node)) return
    const [kind] = event
    const causes = [event, [kind, anySubject] as const].flatMap((each) => [...(this.#causes.get(keyOf(each)) ?? [])])
    const cause = causes.find(({ fromMs, seenBy }) => fromMs <= this.time.nowMs && seenBy?.has(node) !== true)
    if (cause === undefined)
      return this.report(
        kind,
        `${node} saw "${keyOf(event)}" without a cause${detail === undefined ? '' : `: ${detail}`}`,
      )
    cause.seenBy?.add(node)
    this.explained += 1
  }

  #open(event: Event, { afterMs = 0, withinMs, othersWithinMs = withinMs }: Window, seenBy?: Set<string>): void {
    const key = keyOf(event)
    const cause = { fromMs: this.time.nowMs + afterMs, ...(seenBy && { seenBy }) }
    const causes = this.#causes.get(key) ?? new Set()
    this.#causes.set(key, causes.add(cause))
    this.time.after(othersWithinMs, () => {
      causes.delete(cause)
      if (causes.size === 0) this.#causes.delete(key)
    })
  }
}

const keyOf = ([kind, subject]: Event): string => (subject === undefined ? kind : `${kind}: ${subject}`)
