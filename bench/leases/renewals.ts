export const renewMs = 1000
export const ttlMs = 3000

/** What a reader has seen of the leases of others. */
export interface Tally {
  renewals: number
  expiries: number
  /** From each renewal to the reader, if the system shows that. */
  readonly delaysMs: number[]
}

export const newTally = (): Tally => ({ renewals: 0, expiries: 0, delaysMs: [] })

export const leaseKeys = (count: number): string[] => Array.from({ length: count }, (_, job) => `lease:${job}`)

/**
 * Calls `renew` each second at a random phase, and returns a function that stops it. The timers of `setInterval` would fire together
 * after a stall, and so batch the writes by accident.
 */
export const keepRenewing = (renew: () => void): (() => void) => {
  let dueMs = Date.now() + Math.floor(Math.random() * renewMs)
  const tick = (): void => {
    renew()
    do dueMs += renewMs
    while (dueMs < Date.now())
    timer = setTimeout(tick, dueMs - Date.now())
  }
  let timer = setTimeout(tick, dueMs - Date.now())
  return () => clearTimeout(timer)
}
