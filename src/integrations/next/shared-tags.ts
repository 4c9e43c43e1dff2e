import { randomUUID } from 'node:crypto'
import { filter, map, type Observable } from 'rxjs'
import type { Gossip } from '../../index.js'

/** With durations, Next.js serves a stale entry for up to `expire` seconds while it makes a new one. */
export interface Revalidation {
  readonly tag: string
  readonly durations?: { readonly expire?: number }
}

/** Another application in the cluster may use the same keys for other values. */
const isRevalidation = (value: unknown): value is Revalidation =>
  typeof (value as Partial<Revalidation> | null)?.tag === 'string'

const ttlMs = 24 * 60 * 60 * 1000

/**
 * The latest revalidations of each instance. They are state and not messages, so an instance that was cut off catches up.
 *
 * The keys are numbered slots, because an application may have more tags than a node may have keys.
 */
export class SharedTags {
  /** The slot of each tag. The tag that was revalidated last is at the end. */
  readonly #slots = new Map<string, string>()

  /** The revalidations of other instances. */
  readonly received$: Observable<Revalidation>

  constructor(
    private readonly gossip: Gossip,
    private readonly maxTags = 5000,
  ) {
    this.received$ = gossip.updates$.pipe(
      filter(({ kind, key }) => kind === 'set' && key.startsWith('tag/')),
      map(({ value }): unknown => value),
      filter(isRevalidation),
    )
  }

  publish(tag: string, durations: { readonly expire?: number | undefined } | undefined): void {
    const slot = this.#slots.get(tag) ?? this.#freeSlot()
    this.#slots.delete(tag)
    this.#slots.set(tag, slot)
    const { expire = Infinity } = durations ?? {}
    const json = durations && { durations: expire === Infinity ? {} : { expire } }
    // The id makes each revalidation a new value, also after a restart.
    this.gossip.set(slot, { tag, ...json, id: randomUUID() }, { ttlMs })
  }

  #freeSlot(): string {
    const [oldest] = this.#slots
    if (oldest === undefined || this.#slots.size < this.maxTags) return `tag/${this.#slots.size}`
    const [tag, slot] = oldest
    this.#slots.delete(tag)
    return slot
  }
}
