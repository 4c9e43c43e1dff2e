import type { PeerTable } from '../core/state/peers/peer-table.js'
import { namespaceOf } from '../core/state/maps/peer-state.js'
import type { Settings } from '../core/state/settings.js'
import { ValueError } from '../lib/errors.js'
import { show } from '../lib/show.js'

/** A share may have this many keys for each key that remains free: eight ninths of `maxKeysPerPeer` if it is alone. */
const keysPerFreeKey = 8

/** A third of `maxStateBytes` if the share is alone. Other nodes fill the same space, and this node sees their writes late. */
const bytesPerFreeByte = 0.5

/** A share may always have this size, so that a cluster at its limit still coordinates. */
const guaranteedBytes = 16_384

/**
 * Divides the limits that peers enforce among the application and the namespaces of this node. Peers apply a node's writes in order, so
 * one write that they refuse would hold back all later ones, including the node's drain.
 *
 * A share may grow while it is below a multiple of the free space: the dynamic threshold with which switches divide their buffers
 * (Choudhury and Hahne 1998). So the largest share is refused first, and always leaves room for the smaller ones and the node's status.
 */
export class Shares {
  /** The size of each key that has a value, published or not. */
  readonly #bytesByKey = new Map<string, number>()
  /** By namespace. That of the application is `undefined`. */
  readonly #usages = new Map<string | undefined, { keys: number; bytes: number }>()
  #bytes = 0

  constructor(private readonly limits: Pick<Settings, 'maxKeysPerPeer' | 'maxStateBytes'>) {}

  /** Records the new size of a key. Throws a `ValueError` and records nothing if its share would grow too large. */
  take(key: string, bytes: number, peers: PeerTable | undefined): void {
    const namespace = namespaceOf(key)
    const usage = this.#usages.get(namespace) ?? { keys: 0, bytes: 0 }
    const before = this.#bytesByKey.get(key)
    const addedBytes = bytes - (before ?? 0)
    if (before === undefined && usage.keys >= keysPerFreeKey * (this.limits.maxKeysPerPeer - this.#bytesByKey.size)) {
      throw this.#refusal(key, 'maxKeysPerPeer', `${usage.keys} keys`)
    }
    if (addedBytes > 0 && !this.#fits(usage.bytes + addedBytes, this.#bytes + addedBytes, peers)) {
      throw this.#refusal(key, 'maxStateBytes', `${usage.bytes} bytes`)
    }
    this.#bytesByKey.set(key, bytes)
    this.#usages.set(namespace, usage)
    usage.keys += Number(before === undefined)
    usage.bytes += addedBytes
    this.#bytes += addedBytes
  }

  /** A key has been deleted, or has expired. */
  release(key: string): void {
    const [bytes, usage] = [this.#bytesByKey.get(key), this.#usages.get(namespaceOf(key))]
    if (bytes === undefined || usage === undefined) return
    this.#bytesByKey.delete(key)
    usage.keys -= 1
    usage.bytes -= bytes
    this.#bytes -= bytes
  }

  /** Peers that failed or left do not count, because a full node forgets them. Their sum is needed only near the limit. */
  #fits(shareBytes: number, ownBytes: number, peers: PeerTable | undefined): boolean {
    const missingBytes = shareBytes / bytesPerFreeByte + ownBytes + (peers?.bytes ?? 0) - this.limits.maxStateBytes
    if (missingBytes <= 0 || shareBytes <= guaranteedBytes) return true
    const gone = peers === undefined ? [] : [...peers.failed, ...peers.left]
    return missingBytes <= gone.reduce((sum, { bytes }) => sum + bytes, 0)
  }

  #refusal(key: string, name: keyof Shares['limits'], used: string): ValueError {
    const [namespace, max] = [namespaceOf(key), this.limits[name]]
    const writer = namespace === undefined ? 'the application' : `the namespace ${show(namespace)}`
    return new ValueError(
      `cannot publish ${show(key)}: with ${used}, ${writer} has used its share of ${name} = ${max}; ` +
        'publish less, or raise the limit on all nodes',
      { limit: { name, max } },
    )
  }
}
