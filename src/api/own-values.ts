import type { Observer } from 'rxjs'
import type { Clock, Instant } from '../core/lib/clock.js'
import type { Json } from '../core/lib/json.js'
import { GossipError, ValueError } from '../lib/errors.js'
import { messageOf, show } from '../lib/show.js'
import type { Diagnostic } from '../core/state/events.js'
import type { Command } from '../core/inputs.js'
import type { Driver } from './driver.js'
import type { Shares } from './shares.js'
import type { TypedValues } from './typed-values.js'
import type { Expiry } from './types.js'

/** A write that the core has not handled yet. `value` is `undefined` for a deletion, and `expiresAt` is in Unix ms. */
interface WaitingWrite {
  readonly value: Json | undefined
  readonly expiresAt: number
}

/** Writes and reads this node's values. A read returns the latest write, even if the core has not handled that write yet. */
export class OwnValues<V extends object> {
  /** The latest write of each key from before the start, or from a subscriber. In the order of writing. */
  readonly #waiting = new Map<string, WaitingWrite>()

  constructor(
    private readonly values: TypedValues<V>,
    private readonly driver: Driver,
    private readonly shares: Shares,
    private readonly clock: Clock,
  ) {}

  /** Publishes the values that were set before the start. */
  start({ wallMs }: Instant): void {
    for (const [key, { value, expiresAt }] of [...this.#waiting]) {
      if (value === undefined || expiresAt <= wallMs) this.#discard(key)
      else this.#write({ kind: 'set', key, value, expiresInMs: expiresAt - wallMs }, expiresAt)
    }
  }

  set(key: string, value: unknown, expiry?: Expiry): void {
    const { json, bytes } = this.values.encode(key, value)
    const { wallMs } = this.clock()
    const inMs = expiresInMs(key, expiry, wallMs)
    this.shares.take(key, bytes, this.driver.node?.peers)
    this.#write({ kind: 'set', key, value: json, expiresInMs: inMs, bytes }, wallMs + inMs)
  }

  delete(key: keyof V & string): void {
    this.values.checkKey(key)
    this.#discard(key)
    if (this.driver.node !== undefined) this.#write({ kind: 'delete', key }, Infinity)
  }

  /** The core has changed a key. If its value has expired, its space is free again. */
  changed(key: string): void {
    if (this.#json(key) === undefined) this.shares.release(key)
  }

  get<K extends keyof V & string>(key: K): V[K] | undefined {
    this.values.checkKey(key)
    const json = this.#json(key)
    return json === undefined ? undefined : (this.values.valueOf('this node', key, json) as V[K] | undefined)
  }

  #write(command: Extract<Command, { key: string }>, expiresAt: number): void {
    const { node, queue } = this.driver
    if (node === undefined || queue.isBusy) {
      const { key } = command
      const write = { value: command.kind === 'set' ? command.value : undefined, expiresAt }
      this.#waiting.delete(key)
      this.#waiting.set(key, write)
      if (node === undefined) return
      queue.run(() => this.#waiting.get(key) === write && this.#waiting.delete(key))
    }
    this.driver.command(command)
  }

  #discard(key: string): void {
    this.#waiting.delete(key)
    this.shares.release(key)
  }

  #json(key: string): Json | undefined {
    const now = this.clock()
    const waiting = this.#waiting.get(key)
    if (waiting === undefined) return this.driver.node?.ownValue(key, now)
    return waiting.expiresAt > now.wallMs ? waiting.value : undefined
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
    const message = `the stream that writes "${key}" ended with an error, and the key keeps its last value: ${messageOf(cause)}`
    report({ kind: 'sink', message, key })
  },
  complete: () => undefined,
})
