import { namespaceOf } from '../../core/state/maps/peer-state.js'
import type { PeerTable } from '../../core/state/peers/peer-table.js'
import type { Settings } from '../../core/state/settings.js'
import { ValueError } from '../../../lib/errors.js'
import { show } from '../../../lib/show.js'
import type { Share } from '../contract/share.js'

/**
 * How many keys a share (see `Shares`) may hold for each unused key slot. This lets a single share reach eight ninths
 * of `maxKeysPerPeer`.
 */
const keysPerFreeKey = 8

/**
 * Limits a share to half of the space that's still free, so one share can use at most a third of `maxStateBytes`.
 * Peers' writes count toward the same limit and take time to reach us, so there may be less free space than we think.
 */
const bytesPerFreeByte = 0.5

/** Every share is guaranteed this much space, so a full cluster can still coordinate. */
const guaranteedBytes = 16_384

interface Usage {
  keys: number
  bytes: number
}

/**
 * Splits the limits that peers enforce into quotas (shares) for the application and each namespace, so that we reject
 * an excess write before a peer does. Peers apply our writes in order, so if a peer rejected one, it would block all
 * later writes, including our drain announcement.
 *
 * A share can grow while it's below a multiple of the free space, like the dynamic buffer thresholds in network
 * switches (Choudhury and Hahne 1998). As free space shrinks, the largest share hits that threshold first, leaving room
 * for smaller shares and the node's status.
 */
export class Shares {
  /** The size of each key that has a value, published or not. */
  readonly #bytesByKey = new Map<string, number>()
  /** Usage per namespace. The application's usage is stored under `undefined`. */
  readonly #usages = new Map<string | undefined, Usage>()
  #bytes = 0

  constructor(private readonly limits: Pick<Settings, 'maxKeysPerPeer' | 'maxStateBytes'>) {}

  /** Records the new size of a key. Throws a `ValueError` and records nothing if its share would grow too large. */
  take(key: string, bytes: number, peers: PeerTable | undefined): void {
    const namespace = namespaceOf(key)
    const usage = this.#usages.get(namespace) ?? { keys: 0, bytes: 0 }
    const before = this.#bytesByKey.get(key)
    const addedBytes = bytes - (before ?? 0)
    if (before === undefined && usage.keys >= this.#maxKeys(usage)) {
      throw this.#refusal(key, 'maxKeysPerPeer', `${usage.keys} keys`)
    }
    if (addedBytes > 0 && !this.#fits(usage, usage.bytes + addedBytes, peers)) {
      throw this.#refusal(key, 'maxStateBytes', `${usage.bytes} bytes`)
    }
    this.#bytesByKey.set(key, bytes)
    this.#usages.set(namespace, usage)
    usage.keys += Number(before === undefined)
    usage.bytes += addedBytes
    this.#bytes += addedBytes
  }

  release(key: string): void {
    const bytes = this.#bytesByKey.get(key)
    const usage = this.#usages.get(namespaceOf(key))
    if (bytes === undefined || usage === undefined) return
    this.#bytesByKey.delete(key)
    usage.keys -= 1
    usage.bytes -= bytes
    this.#bytes -= bytes
  }

  /** Returns the share of the writer with the most keys or bytes. A larger writer always has a fuller share. */
  fullest(unit: keyof Usage, peers: PeerTable | undefined): Share {
    let largest: readonly [string | undefined, Usage] = [undefined, { keys: 0, bytes: 0 }]
    for (const entry of this.#usages) if (entry[1][unit] > largest[1][unit]) largest = entry
    const [namespace, usage] = largest
    const max = unit === 'keys' ? this.#maxKeys(usage) : this.#maxBytes(usage, liveBytesOf(peers))
    return { namespace, used: usage[unit], max }
  }

  /** Whether a share can grow to this size. We only subtract the peers that are gone when we're near the limit. */
  #fits(usage: Usage, bytes: number, peers: PeerTable | undefined): boolean {
    return bytes <= this.#maxBytes(usage, peers?.bytes ?? 0) || bytes <= this.#maxBytes(usage, liveBytesOf(peers))
  }

  #maxKeys(usage: Usage): number {
    const othersKeys = this.#bytesByKey.size - usage.keys
    return Math.ceil(shareOf(this.limits.maxKeysPerPeer - othersKeys, keysPerFreeKey))
  }

  #maxBytes(usage: Usage, peersBytes: number): number {
    const othersBytes = this.#bytes - usage.bytes + peersBytes
    return Math.max(guaranteedBytes, Math.floor(shareOf(this.limits.maxStateBytes - othersBytes, bytesPerFreeByte)))
  }

  #refusal(key: string, name: keyof Shares['limits'], used: string): ValueError {
    const namespace = namespaceOf(key)
    const max = this.limits[name]
    const writer = namespace === undefined ? 'the application' : `the namespace ${show(namespace)}`
    return new ValueError(
      `cannot publish ${show(key)}: ${writer} has used its share of ${name} = ${max} (current usage: ${used}); ` +
        'publish less, or raise the limit on all nodes',
      { limit: { name, max } },
    )
  }
}

/** Returns the part of `room` that is `perFree` times as large as the rest. */
const shareOf = (room: number, perFree: number): number => (room * perFree) / (perFree + 1)

/** Peers that failed or left don't reduce a share, since a node evicts them when it runs out of space. */
const liveBytesOf = (peers: PeerTable | undefined): number =>
  peers === undefined
    ? 0
    : [...peers.failed, ...peers.left].reduce((sum, { entries }) => sum - entries.bytes, peers.bytes)
