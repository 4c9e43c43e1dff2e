import type { Gossip } from '../../../../src/gossip/index.js'
import type { Violation } from '../checkers/index.js'
import { queueLength, queueNamespace } from './workers.js'

/** Compares the reads of each node with its own updates. That needs no log and no excuse, so it also holds for an observer. */
export class ReadChecker {
  /** The first violation of each rule. */
  readonly violations: Violation[] = []
  /** The values of each peer according to the updates of a running node. */
  readonly #folds = new Map<Gossip, Map<string, Map<string, unknown>>>()

  /** Call it before the node has got its first message. */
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

  /** Looks for updates that are missing. Call it from time to time. */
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
