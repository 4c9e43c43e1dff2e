import { createHash } from 'node:crypto'
import * as t from 'io-ts'
import { firstValueFrom, race, Subject } from 'rxjs'
import type { Gossip, Namespace } from '../../gossip/index.js'
import { Format, versionOf } from '../../gossip/for-features.js'
import { finished } from '../../lib/awaited.js'
import { fnv, mixed } from '../../lib/pure/hash.js'
import { randomId } from '../../lib/random.js'
import { show } from '../../lib/show.js'
import { startTimeout$ } from '../../features/common/introduction.js'
import { createFeatureMap, type MapPolicy, sharedMapPolicy } from '../../features/shared-map/for-features.js'
import type { SharedMap } from '../../features/shared-map/index.js'

/** Lets Next.js serve a stale entry for up to `expire` seconds while regenerating it. */
export interface Durations {
  readonly expire?: number | undefined
}

/** The part of a Next.js cache handler that `shareTags` needs. */
export interface TagHandler {
  updateTags(tags: string[], durations?: Durations): Promise<void>
}

/** Next.js adds this tag to every App Router cache entry. `revalidatePath('/', 'layout')` revalidates it. */
export const everything = '_N_T_/layout'

/** How long a revalidation waits for the other instances. */
const replicationTimeoutMs = 1000

const tagsPolicy: MapPolicy = {
  ...sharedMapPolicy,
  // A map emits no changes until it's ready, so don't wait for a lost source. `#readMap` makes up for what's missing.
  awaitsSilentReplicas: false,
  acceptsPartialCopy: true,
  // Next.js exits without a goodbye, so an unreachable instance is usually just one that a deploy has replaced.
  confirmsWhenCutOff: true,
}

/** How far the build machine's clock may be ahead of the instances' clocks. */
const maxClockErrorMs = 10_000

/** The format of the map's entries. Every entry includes the version number. */
export const nextFormat = new Format('next', 1)

/**
 * An instance's latest revalidation of a tag. `at` is Unix ms. Without `durations`, the tag's entries expire
 * immediately.
 */
const revalidationCodec = t.intersection([
  t.type({ tag: t.string, at: t.number }),
  t.partial({ durations: t.partial({ expire: t.number }) }),
])
type Revalidation = t.TypeOf<typeof revalidationCodec>

/**
 * Marks how far the map has been compacted: revalidations up to `at` may have been removed. The checksum covers the
 * revalidations that the last compaction removed. Each instance compares it with a checksum of the ones it has applied,
 * to find out whether it missed any.
 */
const watermarkCodec = t.type({ at: t.number, checksum: t.number })
type Watermark = t.TypeOf<typeof watermarkCodec>

const entryCodec = t.union([revalidationCodec, watermarkCodec])
type TagEntry = Revalidation | Watermark

const isReadable = (json: unknown): json is TagEntry => versionOf(json) === nextFormat.version && entryCodec.is(json)

/** The arguments for a cache handler's `updateTags`. */
interface TagUpdate {
  readonly tags: string[]
  readonly durations?: Durations
}

/** The watermark's key. It includes the format version, so that versions don't overwrite each other's watermarks. */
const watermarkKey = `watermark-${nextFormat.version}`
/** A checksum that never matches, forcing every instance to expire everything. */
const noChecksum = -1

/**
 * Shares revalidations between instances through a shared map. If an instance may have missed a revalidation, it
 * expires the `everything` tag.
 *
 * Each instance writes its own keys. With only one key per tag, two concurrent revalidations would conflict, and the
 * instance whose write won would never see the other one. Anything it had cached for that tag between the two would
 * stay stale.
 */
export class SharedTags {
  readonly #map: SharedMap
  readonly #namespace: Namespace
  readonly #writerId = randomId()
  readonly #received = new Subject<TagUpdate>()
  /** The timestamp of each key we've applied since the watermark. Unaffected by deletions from the map. */
  readonly #applied = new Map<string, number>()
  #watermark: Watermark | undefined
  #lastWriteAt = 0
  /** Whether a peer has failed, left or restarted since this instance started. */
  #hasLostPeer = false
  readonly #started: Promise<unknown>

  constructor(
    gossip: Gossip,
    private readonly warn: (problem: string, cause: unknown) => void,
    private readonly maxTags = 10_000,
  ) {
    this.#namespace = gossip.namespace('next')
    this.#map = createFeatureMap(gossip, 'grapevine-rx.next', { delaysReady: false }, tagsPolicy)
    this.#map.changes$.subscribe(({ key, value, previous }) => {
      if (value !== undefined) this.#receive(key, value)
      // A concurrent write can replace an entry with an older one, or delete an entry that's newer than the watermark.
      // In either case, put the entry back.
      if (!isReadable(previous) || (value !== undefined && !isReadable(value))) return
      const keptAt = value?.at ?? this.#watermark?.at ?? 0
      if (previous.at > keptAt) this.#orWarn(() => this.#map.set(key, previous))
    })
    gossip.membership$.subscribe(({ kind }) => {
      if (kind !== 'joined') this.#hasLostPeer = true
    })
    const ready = this.#map.ready().then(() => this.#readMap())
    const settled = ready.catch(() => undefined)
    this.#started = firstValueFrom(race(settled, startTimeout$(this.#namespace)), { defaultValue: undefined })
  }

  /**
   * Replays all revalidations made since the build, then keeps forwarding new revalidations from other instances to the
   * handler.
   *
   * @param builtAt When the build started, in Unix ms, or `undefined` if unknown. Nothing in the cache is older.
   */
  async connect(handler: TagHandler, builtAt: number | undefined): Promise<void> {
    await this.#started
    const update = async ({ tags, durations }: TagUpdate): Promise<void> => {
      try {
        await finished(() => (durations === undefined ? handler.updateTags(tags) : handler.updateTags(tags, durations)))
      } catch (cause) {
        this.warn(`cannot revalidate ${show(tags)}`, cause)
      }
    }
    this.#received.subscribe((received) => void update(received))
    // The handler records these tags as revalidated now, rather than at their original times. That's what we need,
    // because Next.js judges a cached file's age by its modification time. That time is later than when the data was
    // fetched, and changes when the file is copied, so a stale file could look newer than the original revalidation.
    await update({ tags: this.#revalidatedSince((builtAt ?? 0) - maxClockErrorMs) })
  }

  /** Shares a revalidation and waits for the other instances to receive it. Warns instead of rejecting. */
  async publish(tags: readonly string[], durations: Durations | undefined): Promise<void> {
    const content = { at: this.#takeTime(), ...(durations && { durations: asJson(durations) }) }
    try {
      for (const tag of tags) {
        const key = keyOf(this.#writerId, tag)
        this.#applied.set(key, content.at)
        this.#map.set(key, { format: nextFormat.version, tag, ...content })
      }
      if (this.#applied.size > this.maxTags) this.#compactUpTo(this.#medianTime())
    } catch (cause) {
      this.warn('a revalidation does not fit in the shared map, so all instances will expire their caches', cause)
      this.#expireEverywhere()
    }
    await this.#map
      .replicated({ timeoutMs: replicationTimeoutMs })
      .catch((cause: unknown) => this.warn('a revalidation may reach some instances late', cause))
  }

  /** Reads the initial entries, which `changes$` does not emit. */
  #readMap(): void {
    for (const [key, value] of this.#map.entries()) this.#receive(key, value)
    // The map may be incomplete. A new cluster, which has no watermark yet, has no record of earlier revalidations. A
    // peer that went away while we were starting may have sent us only some of them. In both cases, we move the
    // watermark to the present, so that `connect` expires everything instead of relying on the map.
    if (this.#watermark === undefined) this.#expireEverywhere()
    else if (this.#hasLostPeer) this.#orWarn(() => this.#compactUpTo(this.#takeTime()))
  }

  #revalidatedSince(sinceMs: number): string[] {
    if (!this.#map.isReady || (this.#watermark?.at ?? Infinity) >= sinceMs) return [everything]
    const values = [...this.#map.entries().values()]
    if (!values.every(isReadable)) return [everything]
    return [...new Set(values.flatMap((value) => ('tag' in value && value.at >= sinceMs ? value.tag : [])))]
  }

  #receive(key: string, value: unknown): void {
    if (!isReadable(value)) return this.#receiveUnreadable(value)
    if (!('tag' in value)) return this.#receiveWatermark(value)
    const { tag, at, durations } = value
    if (this.#applied.get(key) === at) return
    this.#applied.set(key, at)
    const ageMs = Math.max(0, this.#namespace.clock().wallMs - at)
    this.#received.next({ tags: [tag], ...(durations && { durations: remainingAfter(durations, ageMs) }) })
  }

  /** Expires everything, since an unreadable entry could be for any tag. */
  #receiveUnreadable(value: unknown): void {
    const consequence = 'this instance is expiring its whole cache'
    this.#namespace.report(nextFormat.diagnose({ subject: 'a revalidation', version: versionOf(value), consequence }))
    this.#received.next({ tags: [everything] })
  }

  /** Advances the watermark. Expires our whole cache unless we've already applied every compacted revalidation. */
  #receiveWatermark(watermark: Watermark): void {
    if (watermark.at <= (this.#watermark?.at ?? 0)) return
    this.#watermark = watermark
    const removed = this.#appliedUpTo(watermark.at)
    for (const key of removed.keys()) this.#applied.delete(key)
    if (checksumOf(removed) !== watermark.checksum) this.#received.next({ tags: [everything] })
  }

  #expireEverywhere(): void {
    this.#orWarn(() => this.#compactUpTo(this.#takeTime(), noChecksum))
  }

  #compactUpTo(at: number, checksum = checksumOf(this.#appliedUpTo(at))): void {
    this.#map.set(watermarkKey, { format: nextFormat.version, at, checksum })
    for (const [key, value] of this.#map.entries()) {
      if (key !== watermarkKey && isReadable(value) && value.at <= at) this.#map.delete(key)
    }
  }

  #appliedUpTo(upTo: number): ReadonlyMap<string, number> {
    return new Map([...this.#applied].filter(([, at]) => at <= upTo))
  }

  #medianTime(): number {
    const times = [...this.#applied.values()].sort((a, b) => a - b)
    return Math.max(times[times.length >> 1] ?? 0, (this.#watermark?.at ?? 0) + 1)
  }

  /** Returns a timestamp later than the watermark and our last write, even if the clock is behind. */
  #takeTime(): number {
    const after = Math.max(this.#lastWriteAt, this.#watermark?.at ?? 0)
    this.#lastWriteAt = Math.max(Math.floor(this.#namespace.clock().wallMs), after + 1)
    return this.#lastWriteAt
  }

  #orWarn(write: () => void): void {
    try {
      write()
    } catch (cause) {
      this.warn('other instances may miss a revalidation', cause)
    }
  }
}

/** Omits an infinite `expire`, because JSON can't represent it. Next.js treats a missing `expire` as infinite. */
const asJson = ({ expire = Infinity }: Durations): { expire?: number } => (expire === Infinity ? {} : { expire })

const remainingAfter = ({ expire }: Durations, ageMs: number): Durations =>
  expire === undefined ? {} : { expire: Math.max(0, expire - ageMs / 1000) }

export const keyOf = (writerId: string, tag: string): string =>
  createHash('sha256').update(writerId).update(tag).digest('base64url').slice(0, 22)

export const checksumOf = (applied: ReadonlyMap<string, number>): number =>
  [...applied].reduce((sum, [key, at]) => (sum + mixed(fnv(`${at}${key}`))) >>> 0, 0)
