import type { Group } from './groups.js'

/**
 * The state of one key. Its times are on a clock of its own, which starts at 0 with the counter. So they mean the same on each
 * machine, and only differences between them are ever used.
 */
export interface Counter {
  /** From this time on, the counter limits no request. */
  readonly endsMs: number
}

/** A call of a store. */
export interface Command {
  readonly windowMs: number
}

/** How one kind of store counts. The owner of a counter and the calling node apply the same rules. */
export interface Rules<S extends Counter, C extends Command> {
  /** The function that creates the store, for errors. */
  readonly factory: string
  /** Begins the type of the entities. */
  readonly prefix: string
  /** The counter of a key without hits. */
  readonly empty: S
  /** Applies a command. The counter may have ended. */
  step(counter: S, command: C, nowMs: number): S
  /** Adds hits that a node has counted by itself, one window before `group.endsMs`. It is too late to refuse them. */
  add(counter: S, group: Group, windowMs: number, nowMs: number): S
  /** The hits that a step has added, or taken back if the result is negative. */
  hitsAdded(command: C, before: S, after: S): number
  /** Whether the request that has led to this counter is allowed. */
  isAllowed(counter: S, limit: number): boolean
}

/** A counter, and the time on its own clock. */
export interface Reading<S> {
  readonly counter: S
  readonly nowMs: number
}

/** A reading that a process keeps. */
export interface Kept<S> extends Reading<S> {
  /** The time of the reading on a clock of that process. */
  readonly keptAtMs: number
}

/** Advances the clock of a counter. It never runs backward, so a process whose clock is behind extends no window by that difference. */
export const readAt = <S>({ counter, nowMs, keptAtMs }: Kept<S>, clockMs: number): Reading<S> => ({
  counter,
  nowMs: nowMs + Math.max(0, clockMs - keptAtMs),
})

/** Stands for an infinite duration, which JSON lacks. It is over 100,000 years, and sums with it are still exact. */
export const endlessMs = 2 ** 52
