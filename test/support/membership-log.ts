import type { MembershipEvent } from '../../src/gossip/core/state/events.js'
import type { GossipEnvironment } from '../../src/gossip/node/runtime/environment.js'

/** Records the membership events of every node in a simulated cluster, in order. */
export class MembershipLog {
  readonly seen: { readonly observer: string; readonly event: MembershipEvent }[] = []

  readonly watch: GossipEnvironment['watch'] = ({ name }, _input, effects) => {
    for (const effect of effects) {
      if (effect.kind === 'membership') this.seen.push({ observer: name, event: effect.event })
    }
  }

  /** Returns the peer's name for every recorded event of this kind, so a peer can appear more than once. */
  of(kind: MembershipEvent['kind']): string[] {
    return this.seen.filter(({ event }) => event.kind === kind).map(({ event }) => event.peer)
  }
}
