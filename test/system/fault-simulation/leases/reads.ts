import type { Gossip } from '../../../../src/gossip/index.js'
import type { Violation } from '../checkers/index.js'
import { queueLength, queueNamespace } from './workers.js'

/**
 * Checks each node's reads against the updates it has emitted. This needs no log and allows no excuses, so it also
 * works for observers.
 */
export class ReadChecker {
  /** The first violation of each rule. */
  readonly violations: Violation[] = []
  /** For each running node, its peers' values according to the updates it has emitted. */
  readonly #folds = new Map<Gossip, Map<string, Map<string, unknown>>>()

  /** Starts tracking a node's updates. Call it before the node receives its first message. */
  follow(gossip: Gossip): void {
    const folds = new Map<string, Map<string, unknown>>()
    this.#folds.set(gossip, folds)
    gossip.updates$.subscribe({
      next: ({ peer, kind, key, value, previous }) => {
        const fold = folds.get(peer) ?? new Map<string, unknown>()
        folds.set(peer, fold)
        if (previous !== fold.get(key)) this.#report('updates add up', gossip, `the previous ${key} of ${peer} differs`)
        if (kind === 'set') fold.set(key, value)
        else fold.delete(key)
      },
      complete: () => this.#folds.delete(gossip),
    })
    const queue = gossip.namespace(queueNamespace)
    queue.updates$.subscribe(({ peer, kind, key }) => {
      if (kind !== 'set') return
      const ended = [...queue.scan(peer)].find(([other]) => Number(other) < Number(key) - queueLength)
      if (ended !== undefined)
        this.#report('scan omits what has ended', gossip, `item ${ended[0]} of ${peer} is listed beside item ${key}`)
    })
  }

  /** Checks that each node's updates account for all the values it can read. Call it periodically. */
  scan(): void {
    for (const [gossip, folds] of this.#folds) {
      for (const peer of gossip.peers.keys()) {
        const read = gossip.entries(peer).size
        const folded = folds.get(peer)?.size ?? 0
        if (read !== folded)
          this.#report('updates add up', gossip, `${peer} has ${read} values, but ${folded} by its updates`)
      }
    }
  }

  #report(rule: string, { name }: Gossip, what: string): void {
    if (this.violations.every((violation) => violation.rule !== rule))
      this.violations.push({ rule, detail: `on ${name}, ${what}` })
  }
}
