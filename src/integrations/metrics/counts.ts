import type { Sample } from './metric.js'

/** A number for each of a few names. All of them exist from the start. */
export class Counts<N extends string> {
  readonly #counts: Map<N, number>

  constructor(names: readonly N[]) {
    this.#counts = new Map(names.map((name) => [name, 0]))
  }

  get samples(): readonly Sample[] {
    return [...this.#counts].map(([of, value]) => ({ of, value }))
  }

  add(name: N): void {
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + 1)
  }
}
