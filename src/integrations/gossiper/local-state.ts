import type { Json } from '../../index.js'

/** `setTimeout` waits no longer. */
const longestTimerMs = 2 ** 31 - 1

interface Entry {
  readonly value: Json
  /** Unix ms; `undefined` for never. */
  readonly expiresAt: number | undefined
  readonly timer: NodeJS.Timeout | undefined
}

/** What this process has set, until it expires. */
export class LocalState {
  readonly #entries = new Map<string, Entry>()

  /** @param expired Called when the time of a key has come. */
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
    const look = (): void => {
      if (Date.now() < expiresAt) return this.set(key, value, expiresAt)
      this.#entries.delete(key)
      this.expired(key, value, expiresAt)
    }
    return setTimeout(look, Math.min(Math.max(0, expiresAt - Date.now()), longestTimerMs)).unref()
  }
}

/** The old package took any key for what it is as a string. */
export const asKey = (key: unknown): string => String(key)

/** A value as it travels: `undefined` becomes `null`, a Date a string. Throws a `TypeError` on cycles and bigints. */
export const asJson = (value: unknown): Json => (JSON.parse(JSON.stringify([value])) as [Json])[0]

/** The old package took everything that is no number for "never expires". */
export const asExpiry = (expiresAt: unknown): number | undefined =>
  typeof expiresAt === 'number' && Number.isSafeInteger(Math.ceil(expiresAt)) ? expiresAt : undefined
