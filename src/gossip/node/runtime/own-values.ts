import type { NodeCommand } from '../../core/wiring/inputs.js'
import type { Instant } from '../../../lib/pure/clock.js'
import type { Json } from '../../../lib/pure/json.js'
import type { Driver } from './driver.js'
import { expiresInMs } from './expiry-argument.js'
import type { FullestShares } from '../contract/share.js'
import { Shares } from './shares.js'
import type { TypedValues } from './typed-values.js'
import type { Expiry } from '../contract/types.js'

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
