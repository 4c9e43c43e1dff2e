import { defer, type Observable, of, retry, timer } from 'rxjs'
import type { NodeCommand } from '../../core/wiring/inputs.js'
import type { Instant } from '../../../lib/pure/clock.js'
import type { Json } from '../../../lib/pure/json.js'
import { namespaceOf } from '../../core/state/maps/peer-state.js'
import type { PeerTable } from '../../core/state/peers/peer-table.js'
import type { Settings } from '../../core/state/settings.js'
import { ValueError } from '../../../lib/errors.js'
import { messageOf, show } from '../../../lib/show.js'
import type { Driver } from './driver.js'
import { expiresInMs } from './expiry-argument.js'
import type { FullestShares, Share } from '../contract/share.js'
import type { TypedValues } from './typed-values.js'
import type { Expiry, Namespace } from '../contract/types.js'

/** A write that the core has not handled yet. `value` is `undefined` for a deletion, and `expiresAt` is in Unix ms. */
interface WaitingWrite {
  readonly value: Json | undefined
  readonly expiresAt: number
}

/** Reads and writes this node's values. Reads see the latest write, even if the core hasn't handled it yet. */
export class OwnValues {
  /** The latest pending write per key, in write order. Holds writes made before `start` or from inside a subscriber. */
  readonly #waiting = new Map<string, WaitingWrite>()
  readonly #shares: Shares
  #hasReportedLateWrite = false

  constructor(
    private readonly values: TypedValues,
    private readonly driver: Driver,
  ) {
    this.#shares = new Shares(driver.config.settings)
  }

  /** Publishes the values that were set before the node started. */
  start({ wallMs }: Instant): void {
    for (const [key, { value, expiresAt }] of [...this.#waiting]) {
      if (value === undefined || expiresAt <= wallMs) this.#discard(key)
      else this.#write({ kind: 'set', key, value, expiresInMs: expiresAt - wallMs }, expiresAt)
    }
  }

  set(key: string, value: unknown, expiry?: Expiry): void {
    if (this.driver.isStopping) return this.#reportLateWrite('set', key)
    const { json, bytes } = this.values.encode(key, value)
    const { node, queue, environment } = this.driver
    const now = environment.clock()
    const inMs = expiresInMs(key, expiry, now.wallMs)
    // If the expiry is in the past, the write's only effect is to expire the previous value.
    if (inMs === 0) this.#discard(key)
    else this.#shares.take(key, bytes, node?.peers)
    const write = (): void =>
      this.#write({ kind: 'set', key, value: json, expiresInMs: inMs, bytes }, now.wallMs + inMs)
    // If the old value's TTL has run out, subscribers must see it expire first, and they may write in response.
    // `runNow` queues our write before they run, so it can't overwrite their newer writes.
    if (node?.isOverdue(key, now) === true) queue.runNow(write)
    else write()
  }

  delete(key: string): void {
    if (this.driver.isStopping) return this.#reportLateWrite('delete', key)
    this.#discard(this.values.checked(key))
    if (this.driver.node !== undefined) this.#write({ kind: 'delete', key }, Infinity)
  }

  /** Called when the core changes a key. Frees the key's quota if its value has expired. */
  changed(key: string): void {
    if (this.get(key) === undefined) this.#shares.release(key)
  }

  get(key: string): Json | undefined {
    const now = this.driver.environment.clock()
    const waiting = this.#waiting.get(key)
    if (waiting === undefined) return this.driver.node?.ownValue(key, now)
    return waiting.expiresAt > now.wallMs ? waiting.value : undefined
  }

  fullestShares(): FullestShares {
    const peers = this.driver.node?.peers
    return { keys: this.#shares.fullest('keys', peers), bytes: this.#shares.fullest('bytes', peers) }
  }

  #write(command: Extract<NodeCommand, { kind: 'set' | 'delete' }>, expiresAt: number): void {
    const { node, queue } = this.driver
    if (node === undefined || queue.isBusy) {
      const { key } = command
      const write = { value: command.kind === 'set' ? command.value : undefined, expiresAt }
      this.#waiting.delete(key)
      this.#waiting.set(key, write)
      if (node === undefined) return
      queue.run(() => {
        this.driver.expireIfOverdue(key)
        if (this.#waiting.get(key) === write) this.#waiting.delete(key)
      })
    }
    this.driver.command(command)
  }

  #discard(key: string): void {
    this.#waiting.delete(key)
    this.#shares.release(key)
  }

  /**
   * Reports a write to a stopped node instead of throwing. Such writes often come from application timers that outlive
   * the node, and an uncaught error in a timer would crash the process.
   */
  #reportLateWrite(method: 'set' | 'delete', key: string): void {
    if (this.#hasReportedLateWrite) return
    this.#hasReportedLateWrite = true
    const message =
      `${method}(${JSON.stringify(key)}) was called after this node stopped, so this write and all later ones are ignored; ` +
      'stop writing when status$ emits "stopped"'
    this.driver.report({ kind: 'stopped', message, key })
  }
}

/**
 * Performs a background write, where there's no caller to throw to, and emits once it succeeds. If the node has no room
 * for the value, reports the first failure and retries every second.
 */
export const written$ = (namespace: Namespace, write: () => unknown): Observable<unknown> => {
  const pause$ = (cause: unknown, count: number): Observable<unknown> => {
    if (count === 1)
      namespace.report({ kind: 'limit-exceeded', message: `${messageOf(cause)}; this node will keep retrying` })
    return timer(1000, namespace.scheduler)
  }
  return defer(() => of(write())).pipe(retry({ delay: pause$ }))
}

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
class Shares {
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
