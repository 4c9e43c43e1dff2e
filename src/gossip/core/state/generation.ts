import { type Random, randomBelow } from '../../../lib/pure/random.js'

/**
 * Orders the processes that have used one name: a higher generation replaces a lower one. It is the start time in ms x 1024
 * plus 10 random bits. The time is only a first guess: a node that finds a higher generation of its name raises its own.
 */
export type Generation = number

const randomSpan = 1024

/** About 100 years: more than the error of a real clock, even of one that restarts in 1970. */
export const farFutureMs = 100 * 365 * 24 * 60 * 60 * 1000

/** The generation of a process that starts now. It is never 0, which in a digest row requests a peer. */
export const makeGeneration = (wallMs: number, random: Random): Generation =>
  Math.max(1, Math.floor(wallMs)) * randomSpan + randomBelow(random, randomSpan)

/** The time in a generation: when the process started, unless it has raised its generation since. */
export const generationStartMs = (generation: Generation): number => Math.floor(generation / randomSpan)

/** A generation that replaces `other`: it is at least one millisecond later, with new random bits. */
export const generationAfter = (other: Generation, wallMs: number, random: Random): Generation =>
  makeGeneration(Math.max(wallMs, generationStartMs(other) + 1), random)

/**
 * Whether to ignore a generation as corrupt. A node could never replace one near the largest safe integer. The limit moves
 * with the clock, so a generation just below it can be replaced a moment later.
 */
export const isFromFarFuture = (generation: Generation, wallMs: number): boolean =>
  generationStartMs(generation) > wallMs + farFutureMs
