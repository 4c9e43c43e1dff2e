/** How many messages may overtake another one before it counts as a replay. */
const windowSize = 32

/**
 * The numbers of the messages that arrived from one run: accepts each number once.
 *
 * It remembers the latest ones. An older number is rejected, as it may have arrived before.
 */
export class ReplayWindow {
  /** Ascending. */
  readonly #seen: number[] = []

  /** @param rejectedUpTo Numbers up to this one are rejected from the start. */
  constructor(private rejectedUpTo: number) {}

  /** The highest number that arrived. */
  get latest(): number {
    return this.#seen.at(-1) ?? this.rejectedUpTo
  }

  /** Whether the number arrives for the first time; remembers it. */
  tryAccept(counter: number): boolean {
    if (counter <= this.rejectedUpTo) return false
    const seen = this.#seen
    let place = seen.length
    while (place > 0 && (seen[place - 1] as number) > counter) place--
    if (seen[place - 1] === counter) return false
    seen.splice(place, 0, counter)
    if (seen.length > windowSize) this.rejectedUpTo = seen.shift() as number
    return true
  }
}
