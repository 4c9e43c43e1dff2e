import type { Json } from '../../index.js'
import { maxTimerMs } from '../../lib/arguments.js'

interface Entry {
  readonly value: Json
  /** Unix ms; `undefined` for never. */
  readonly expiresAt: number | undefined
  readonly timer: NodeJS.Timeout | undefined
}

/** The values of this process, each with a timer for its expiry. */
export class LocalState {
  readonly #entries = new Map<string, Entry>()

  /** @param expired Called when a key expires. */
  constructor(private readonly expired: (key: string, value: Json, expiresAt: number) => void) {}

  keys(): string[] {
    return [...this.#entries.keys()]
  }

  /** Each key with the time at which it expires: Unix ms, or `undefined` for never. */
  expiries(): (readonly [key: string, expiresAt: number | undefined])[] {
    return [...this.#entries].map(([key, { expiresAt }]) => [key, expiresAt])
  }

  set(key: string, value: Json, expiresAt: number | undefined): void {
    clearTimeout(this.#entries.get(key)?.timer)
    const timer = expiresAt === undefined ? undefined : this.#wait(key, value, expiresAt)
    this.#entries.set(key, { value, expiresAt, timer })
  }

  #wait(key: string, value: Json, expiresAt: number): NodeJS.Timeout {
    const expire = (): void => {
      if (Date.now() < expiresAt) return this.set(key, value, expiresAt)
      this.#entries.delete(key)
      this.expired(key, value, expiresAt)
    }
    return setTimeout(expire, Math.min(Math.max(0, expiresAt - Date.now()), maxTimerMs)).unref()
  }
}

/** The old package converts every key to a string. */
export const asKey = (key: unknown): string => String(key)

/** A value as it travels: `undefined` becomes `null`, a Date a string. Throws a `TypeError` on cycles and bigints. */
export const asJson = (value: unknown): Json => (JSON.parse(JSON.stringify([value])) as [Json])[0]

/** The old package treats every expiry that is not a number as "never expires". */
export const asExpiry = (expiresAt: unknown): number | undefined =>
  typeof expiresAt === 'number' && Number.isSafeInteger(Math.ceil(expiresAt)) ? expiresAt : undefined
