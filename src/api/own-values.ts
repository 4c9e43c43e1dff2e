import type { Observer } from 'rxjs'
import type { Clock, Instant } from '../core/lib/clock.js'
import type { Json } from '../core/lib/json.js'
import { GossipError, ValueError } from '../lib/errors.js'
import { messageOf, show } from '../lib/show.js'
import type { Diagnostic } from '../core/events.js'
import type { Running } from './running.js'
import type { TypedValues } from './typed-values.js'
import type { Expiry } from './types.js'

/** Writes and reads this node's values. A read returns the latest write, even if the core has not handled that write yet. */
export class OwnValues<V extends object> {
  /** Values set before `start`, in the order of writing. `expiresAt` is in Unix ms. */
  readonly #beforeStart = new Map<string, { readonly value: Json; readonly expiresAt: number }>()
  #running: Running | undefined

  constructor(
    private readonly values: TypedValues<V>,
    private readonly maxKeys: number,
    private readonly clock: Clock,
  ) {}

  /** Publishes the values that were set before the start. Subscribers may read and write during this loop. */
  start(running: Running, now: Instant): void {
    this.#running = running
    for (const [key, { value, expiresAt }] of this.#beforeStart) {
      this.#beforeStart.delete(key)
      if (expiresAt > now.wallMs) running.command({ kind: 'set', key, value, expiresInMs: expiresAt - now.wallMs })
    }
  }

  set(key: string, value: unknown, expiry?: Expiry): void {
    const { json, bytes } = this.values.encode(key, value)
    const { wallMs } = this.clock()
    const inMs = expiresInMs(key, expiry, wallMs)
    if (this.#exceedsMaxKeys(key)) {
      throw new ValueError(`cannot publish "${key}": this node has maxKeysPerPeer = ${this.maxKeys} keys already`, {
        limit: { name: 'maxKeysPerPeer', max: this.maxKeys },
      })
    }
    this.#beforeStart.delete(key)
    if (this.#running === undefined) this.#beforeStart.set(key, { value: json, expiresAt: wallMs + inMs })
    else this.#running.command({ kind: 'set', key, value: json, expiresInMs: inMs, bytes })
  }

  delete(key: keyof V & string): void {
    this.values.checkKey(key)
    this.#beforeStart.delete(key)
    this.#running?.command({ kind: 'delete', key })
  }

  get<K extends keyof V & string>(key: K): V[K] | undefined {
    this.values.checkKey(key)
    const json = this.#json(key)
    return json === undefined ? undefined : (this.values.valueOf('this node', key, json) as V[K] | undefined)
  }

  /** Whether the key would exceed `maxKeysPerPeer`. Only keys with a value count, even if their writes still wait. */
  #exceedsMaxKeys(key: string): boolean {
    const running = this.#running
    const waiting = this.#beforeStart.size
    if (this.#beforeStart.has(key)) return false
    if (running === undefined) return waiting >= this.maxKeys
    const { queued } = running
    const { writes } = running.node
    if (waiting + writes.keyCount + queued.size < this.maxKeys) return false
    const latest = queued.get(key)
    if (latest === undefined ? writes.has(key) : latest.value !== undefined) return false
    return waiting + writes.keyCount + queued.addedKeys((other) => writes.has(other)) >= this.maxKeys
  }

  #json(key: string): Json | undefined {
    const now = this.clock()
    const running = this.#running
    const early = this.#beforeStart.get(key)
    if (early !== undefined) return early.expiresAt > now.wallMs ? early.value : undefined
    const queued = running?.queued.get(key)
    return queued === undefined ? running?.node.ownValue(key, now) : queued.value
  }
}

/** In how many milliseconds a value expires; `Infinity` for never. Throws a `ValueError` unless that is in the future. */
export const expiresInMs = (key: string, expiry: Expiry | undefined, wallMs: number): number => {
  if (expiry === undefined) return Infinity
  const inMs = remainingMs(expiry, wallMs)
  if (inMs === undefined) return Infinity
  if (typeof inMs === 'number' && inMs > 0 && Number.isSafeInteger(Math.ceil(wallMs + inMs))) return inMs
  throw new ValueError(
    `cannot publish "${key}": the expiry ${show(expiry)} is not a time in the future; give { ttlMs: 10_000 }, a Date, or ` +
      'Unix ms like Date.now() + 10_000, or leave it out for a value that stays',
  )
}

/** Checked by the caller, as JavaScript may pass anything. */
const remainingMs = (expiry: Expiry, wallMs: number): unknown => {
  if (typeof expiry === 'number') return expiry - wallMs
  // `instanceof` would miss a Date of another realm, such as that of a test
  if (Object.prototype.toString.call(expiry) === '[object Date]') return (expiry as Date).getTime() - wallMs
  return Object.hasOwn(Object(expiry) as object, 'ttlMs') ? (expiry as { ttlMs?: number }).ttlMs : NaN
}

/** An observer that writes each value of a stream under a key. It reports values that cannot be written, and does not throw. */
export const sinkInto = <T>(
  key: string,
  write: (value: T) => void,
  report: (diagnostic: Diagnostic) => void,
): Observer<T> => ({
  next: (value) => {
    try {
      write(value)
    } catch (cause) {
      report({ kind: 'sink', message: cause instanceof GossipError ? cause.message : messageOf(cause), key })
    }
  },
  error: (cause: unknown) => {
    const message = `the stream that writes "${key}" ended with an error (the last value stays): ${messageOf(cause)}`
    report({ kind: 'sink', message, key })
  },
  complete: () => undefined,
})
