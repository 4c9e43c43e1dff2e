import type { GossipNode } from '../../../../src/gossip/core/node.js'
import type { Entry } from '../../../../src/gossip/core/state/maps/entry.js'
import type { Replica } from '../../../../src/gossip/core/state/peers/replica.js'
import type { Effect } from '../../../../src/gossip/core/state/journal.js'
import type { Input } from '../../../../src/gossip/core/wiring/inputs.js'

/** What a checker reads: a node right after a step, with what went in and what came out. */
export interface Step {
  readonly node: GossipNode
  readonly input: Input
  readonly effects: readonly Effect[]
  /** Tells the checkers to read only the effects of this step, and not all replicas of the node. */
  readonly skipsScan?: boolean
}

/** Describes the invariant that a step violated, or returns `undefined`. It may keep state between steps. */
export type Checker = (step: Step) => string | undefined

/** A checker's state by node and peer name. A restarted process starts with none. */
export class PerPeer<T> {
  readonly #byNode = new WeakMap<GossipNode, Map<string, T>>()

  of(node: GossipNode): Map<string, T> {
    let byName = this.#byNode.get(node)
    if (byName === undefined) {
      byName = new Map<string, T>()
      this.#byNode.set(node, byName)
    }
    return byName
  }
}

/** A peer of a node after a step. */
export interface HeldPeer {
  readonly replica: Replica
  /** The same array as after the previous step if no entry has changed, so that a checker need not read it again. */
  readonly entries: readonly Entry[]
}

const lastEntries = new PerPeer<readonly Entry[]>()
let last: { readonly step: Step; readonly peers: readonly HeldPeer[] } | undefined

/** The peers of a node, read once for all checkers. It compares the entries themselves, and trusts no version counter. */
export const peersOf = (step: Step): readonly HeldPeer[] => {
  if (last?.step === step) return last.peers
  const known = lastEntries.of(step.node)
  const peers = Array.from(step.node.peers.all(), (replica) => {
    const before = known.get(replica.name)
    const entries = [...replica.entries]
    if (before?.length === entries.length && before.every((entry, i) => isSame(entry, entries[i]!)))
      return { replica, entries: before }
    known.set(replica.name, entries)
    return { replica, entries }
  })
  last = { step, peers }
  return peers
}

const isSame = (a: Entry, b: Entry): boolean =>
  a.key === b.key &&
  a.version === b.version &&
  a.kind === b.kind &&
  a.value === b.value &&
  a.deadlineMs === b.deadlineMs &&
  a.bytes === b.bytes

/** The effects of one kind. */
export const only = <K extends Effect['kind']>(
  effects: readonly Effect[],
  kind: K,
): readonly Extract<Effect, { kind: K }>[] =>
  effects.filter((effect): effect is Extract<Effect, { kind: K }> => effect.kind === kind)
