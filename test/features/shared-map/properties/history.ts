import { seededRandom } from '../../../../src/lib/random.js'

/** Runs the history that a seed generates, and returns a description of each violation. */
export type Property = (seed: number) => Promise<string[]>

export interface Choices {
  /** Returns a whole number from `min` to `max`. */
  readonly between: (min: number, max: number) => number
  readonly oneOf: <T>(items: readonly T[]) => T
}

export const choicesFor = (seed: number): Choices => {
  const random = seededRandom(seed)
  const between = (min: number, max: number): number => min + Math.floor(random() * (max - min + 1))
  return { between, oneOf: (items) => items[between(0, items.length - 1)]! }
}
