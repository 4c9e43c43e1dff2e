import type { GossipNode } from '../../../../src/gossip/core/node.js'
import type { Entry } from '../../../../src/gossip/core/state/maps/entry.js'
import type { Replica } from '../../../../src/gossip/core/state/peers/replica.js'
import type { Effect } from '../../../../src/gossip/core/state/journal.js'
import type { Input } from '../../../../src/gossip/core/wiring/inputs.js'

/** The input to a checker: a node immediately after a step, along with the step's input and effects. */
export interface Step {
  readonly node: GossipNode
  readonly input: Input
  readonly effects: readonly Effect[]
  /** If true, checkers look only at this step's effects instead of scanning all of the node's replicas. */
  readonly skipsScan?: boolean
}

/**
 * Returns a description of the invariant that a step violated, or `undefined`. A checker may keep state between steps.
 */
export type Checker = (step: Step) => string | undefined

/** Stores a checker's state per node and peer name. A restarted process starts with empty state. */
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

/** What a node stores about one peer after a step. */
export interface HeldPeer {
  readonly replica: Replica
  /** If no entry has changed, this is the same array as in the previous step, so checkers can skip it. */
  readonly entries: readonly Entry[]
}

const lastEntries = new PerPeer<readonly Entry[]>()
let last: { readonly step: Step; readonly peers: readonly HeldPeer[] } | undefined

/**
 * Returns a node's peers, computed once per step and shared by all checkers. Detects changes by comparing the entries
 * themselves instead of trusting version counters.
 */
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

/** Returns the effects of the given kind. */
export const only = <K extends Effect['kind']>(
  effects: readonly Effect[],
  kind: K,
): readonly Extract<Effect, { kind: K }>[] =>
  effects.filter((effect): effect is Extract<Effect, { kind: K }> => effect.kind === kind)
