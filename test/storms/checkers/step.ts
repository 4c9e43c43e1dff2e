import type { GossipNode } from '../../../src/core/node.js'
import type { Effect, Input } from '../../../src/core/step.js'

/** What a checker reads: a node right after a step, with what went in and what came out. */
export interface Step {
  readonly node: GossipNode
  readonly input: Input
  readonly effects: readonly Effect[]
}

/** Describes the invariant that a step violated, or returns `undefined`. It may keep state between steps. */
export type Checker = (step: Step) => string | undefined

/** A checker's state by node and peer name. A restarted process starts with none. */
export class PerPeer<T> {
  readonly #byNode = new WeakMap<GossipNode, Map<string, T>>()

  of(node: GossipNode): Map<string, T> {
    let byName = this.#byNode.get(node)
    if (byName === undefined) this.#byNode.set(node, (byName = new Map<string, T>()))
    return byName
  }
}

/** The effects of one kind. */
export const only = <K extends Effect['kind']>(
  effects: readonly Effect[],
  kind: K,
): readonly Extract<Effect, { kind: K }>[] =>
  effects.filter((effect): effect is Extract<Effect, { kind: K }> => effect.kind === kind)
