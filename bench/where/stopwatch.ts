/** A number of calls and their total time. */
export interface Spell {
  readonly count: number
  readonly ms: number
}

/** A running measurement. `elsewhereMs` is the time spent in nested measurements. */
interface Lap {
  readonly startedMs: number
  elsewhereMs: number
}

/**
 * Measures self time by kind of work: a nested measurement does not count towards the outer one.
 *
 * A sampling profiler would wake an idle process so often that it would mostly measure itself.
 */
export class Stopwatch {
  readonly #spells = new Map<string, { count: number; ms: number }>()
  #lap: Lap | undefined

  time<T>(kind: string, work: () => T): T {
    const outer = this.#lap
    const lap: Lap = (this.#lap = { startedMs: performance.now(), elsewhereMs: 0 })
    try {
      return work()
    } finally {
      const tookMs = performance.now() - lap.startedMs
      this.#add(kind, tookMs - lap.elsewhereMs)
      if (outer !== undefined) outer.elsewhereMs += tookMs
      this.#lap = outer
    }
  }

  /** Returns the totals by kind and resets them. */
  take(): ReadonlyMap<string, Spell> {
    const taken = new Map(this.#spells)
    this.#spells.clear()
    return taken
  }

  #add(kind: string, ms: number): void {
    const spell = this.#spells.get(kind) ?? { count: 0, ms: 0 }
    spell.count += 1
    spell.ms += ms
    this.#spells.set(kind, spell)
  }
}
