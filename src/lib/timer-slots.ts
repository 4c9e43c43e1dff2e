/** Coalesced timers fire at multiples of this time. */
export const slotMs = 50

/** Delays shorter than this many slots are not changed. */
const fewSlots = 8

/**
 * Timer coalescing: changes a long delay by at most half a slot, so that the timers of this process fire together.
 *
 * For an idle node, waking up costs as much CPU as the work that follows.
 *
 * @example setTimeout(look, toSlot(6_000))
 */
export const toSlot = (delayMs: number): number => {
  if (delayMs < fewSlots * slotMs) return Math.max(0, delayMs) // Node 22 and later warn about a negative delay
  const nowMs = performance.now()
  return Math.round((nowMs + delayMs) / slotMs) * slotMs - nowMs
}
