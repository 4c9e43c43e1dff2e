import type { MembershipEvent } from '../../src/gossip/core/state/events.js'
import type { GossipEnvironment } from '../../src/gossip/node/runtime/environment.js'

/** Records the membership events of all nodes of a simulated cluster, in order. */
export class MembershipLog {
  readonly seen: { readonly observer: string; readonly event: MembershipEvent }[] = []

  readonly watch: GossipEnvironment['watch'] = ({ name }, _input, effects) => {
    for (const effect of effects) {
      if (effect.kind === 'membership') this.seen.push({ observer: name, event: effect.event })
    }
  }

  /** The peers to which it happened, once for each observer and time. */
  of(kind: MembershipEvent['kind']): string[] {
    return this.seen.filter(({ event }) => event.kind === kind).map(({ event }) => event.peer)
  }
}
