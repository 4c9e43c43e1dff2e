export const renewMs = 1000
export const ttlMs = 3000

/** What a reader has seen of the other processes' leases. */
export interface Tally {
  renewals: number
  expiries: number
  /** How long each renewal took to reach the reader, if the system lets us measure it. */
  readonly delaysMs: number[]
}

export const newTally = (): Tally => ({ renewals: 0, expiries: 0, delaysMs: [] })

export const leaseKeys = (count: number): string[] => Array.from({ length: count }, (_, job) => `lease:${job}`)

/**
 * Calls `renew` once a second at a random offset, and returns a function that stops it. We avoid `setInterval`, whose
 * timers would fire together after a stall and accidentally batch the writes.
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
