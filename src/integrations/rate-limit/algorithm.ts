import type { HitGroup } from './hit-groups.js'

/**
 * The state of one key. Its times are relative to the creation of the counter, so they mean the same on machines whose clocks
 * differ.
 */
export interface Counter {
  /** From this time on, the counter limits no request. */
  readonly endsMs: number
}

/** An operation on a counter, such as a hit or a reset. */
export interface CounterCommand {
  readonly windowMs: number
}

/** A rate-limiting algorithm, as pure functions. The owner applies it to the counter, and each other node to its local estimate. */
export interface Algorithm<S extends Counter, C extends CounterCommand> {
  /** The name of the public function that uses this algorithm, for error messages. */
  readonly factory: string
  /** The prefix of the entity type. */
  readonly prefix: string
  /** The counter of a key without hits. */
  readonly empty: S
  /** Validates a command that a peer has sent. */
  readonly isCommand: (json: unknown) => json is C
  /** Applies a command. The counter may have ended. */
  step(counter: S, command: C, nowMs: number): S
  /** Adds hits that a node has admitted locally, one window before `group.endsMs`. They count even if they exceed the limit. */
  add(counter: S, group: HitGroup, windowMs: number, nowMs: number): S
  /**
   * Combines the counters that two sides of a partition have for one key. Neither has ended. Both may include the hits from before
   * the partition, so the result has the higher count, not the sum.
   */
  merge(one: Reading<S>, other: Reading<S>): Reading<S>
  /** The hits that a step has added, or taken back if the result is negative. */
  hitsAdded(command: C, before: S, after: S): number
  /** Whether the request that has led to this counter is allowed. */
  isAllowed(counter: S, limit: number): boolean
}

/** A counter, and the current time relative to its creation. */
export interface Reading<S> {
  readonly counter: S
  readonly nowMs: number
}

/** A reading that a process has saved, so that `readAt` can advance it later. */
export interface CounterSnapshot<S> extends Reading<S> {
  /** The time of the reading on a clock of that process. */
  readonly takenAtMs: number
}

/** Advances the clock of a counter. It never runs backward, so a process whose clock is behind extends no window by that difference. */
export const readAt = <S>({ counter, nowMs, takenAtMs }: CounterSnapshot<S>, clockMs: number): Reading<S> => ({
  counter,
  nowMs: nowMs + Math.max(0, clockMs - takenAtMs),
})

/** Stands for an infinite duration, which JSON lacks. It is over 100,000 years, and sums with it are still exact. */
export const infiniteMs = 2 ** 52
