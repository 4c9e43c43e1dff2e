import { pickOne, pickSome, type Random, randomBelow } from '../../../../src/lib/pure/random.js'

/** Random choices for generating simulations. */
export class Dice {
  constructor(readonly random: Random) {}

  /** Returns a random integer from `least` to `most`, inclusive. */
  between(least: number, most: number): number {
    return least + randomBelow(this.random, most - least + 1)
  }

  /** Like `between`, but every order of magnitude is equally likely. */
  magnitude(least: number, most: number): number {
    return Math.round(least * (most / least) ** this.random())
  }

  chance(probability: number): boolean {
    return this.random() < probability
  }

  one<T>(items: readonly T[]): T {
    return pickOne(this.random, items) as T
  }

  some<T>(items: readonly T[], count: number): T[] {
    return pickSome(this.random, items, count)
  }
}
