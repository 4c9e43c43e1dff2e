import { type Random, randomBelow } from '../../../lib/pure/random.js'

/**
 * Orders the processes that have used the same name: a higher generation replaces a lower one. It's the start time in
 * milliseconds times 1024, plus 10 random bits. The start time is only a first guess, and a node raises its generation
 * if it finds a higher one under its name.
 */
export type Generation = number

const randomSpan = 1024

/** About 100 years, which exceeds any realistic clock error, even a reset to 1970. */
export const farFutureMs = 100 * 365 * 24 * 60 * 60 * 1000

/** Returns a generation for a process starting now. Never 0, which marks a digest row as a request. */
export const makeGeneration = (wallMs: number, random: Random): Generation =>
  Math.max(1, Math.floor(wallMs)) * randomSpan + randomBelow(random, randomSpan)

/** Returns a generation's timestamp: the process's start time, unless it has since raised its generation. */
export const generationStartMs = (generation: Generation): number => Math.floor(generation / randomSpan)

/** Returns a generation that supersedes `other`: at least a millisecond later, with new random bits. */
export const generationAfter = (other: Generation, wallMs: number, random: Random): Generation =>
  makeGeneration(Math.max(wallMs, generationStartMs(other) + 1), random)

/**
 * Whether to ignore a generation as corrupt. If we accepted one close to the largest safe integer, no node could ever
 * supersede it. The cutoff moves with the clock, so even a generation just below it can be superseded a moment later.
 */
export const isFromFarFuture = (generation: Generation, wallMs: number): boolean =>
  generationStartMs(generation) > wallMs + farFutureMs
