/** The handler calls of one node for one kind of event. All numbers except `running` only rise. */
export interface EffectTotals {
  running: number
  succeeded: number
  /** The failed attempts for which a retry was scheduled. */
  retries: number
  deadLetters: number
}

/** Counts the handler calls of one entity type on one node, for the metrics. */
export class EffectCounter {
  /** By the kind of event. A quarantined timer counts as a dead letter under its name. */
  readonly byKind = new Map<string, EffectTotals>()

  /** Creates the totals in advance, because a metric that appears with its first event hides that event. */
  expect(kinds: Iterable<string>): void {
    for (const kind of kinds) this.of(kind)
  }

  of(kind: string): EffectTotals {
    const totals = this.byKind.get(kind) ?? { running: 0, succeeded: 0, retries: 0, deadLetters: 0 }
    this.byKind.set(kind, totals)
    return totals
  }
}
