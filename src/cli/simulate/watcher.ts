import type { GossipEnvironment } from '../../api/environment.js'
import type { MembershipEvent } from '../../core/state/events.js'

/** Counts the effects of all nodes as they happen. This is much cheaper than subscribing to streams or comparing views. */
export class Watcher {
  readonly running = new Set<string>()
  /** Pairs in which one node shows another as alive. */
  knownPairs = 0
  /** How often a running, reachable node was declared failed. */
  falseFailures = 0

  /** The key that was written last, or the peer that has joined or crashed last. */
  subject = ''
  /** When each node saw that event. */
  readonly sightings = new Map<string, number>()

  /** The nodes on one side of the split. While it lasts, a failure across it is not false. */
  oneSide: ReadonlySet<string> = new Set()
  isSplit = false
  /** The pairs across the split in which one node no longer shows the other as alive. */
  pairsApart = 0

  constructor(private readonly nowMs: () => number) {}

  readonly watch: GossipEnvironment['watch'] = ({ name }, _input, effects) => {
    for (const effect of effects) {
      if (effect.kind === 'membership' && this.running.has(name)) this.#member(name, effect.event)
      else if (effect.kind === 'update' && effect.update.key === this.subject) this.#see(name)
    }
  }

  #member(observer: string, { kind, peer }: MembershipEvent): void {
    if (kind === 'restarted' || kind === 'forgotten') return
    const [seemsAlive, isAlive] = [kind === 'joined' || kind === 'recovered', this.running.has(peer)]
    const isAcross = this.oneSide.has(observer) !== this.oneSide.has(peer)
    this.knownPairs += seemsAlive ? 1 : -1
    if (isAcross) this.pairsApart += seemsAlive ? -1 : 1
    if (kind === 'failed' && isAlive && !(isAcross && this.isSplit)) this.falseFailures += 1
    if (peer !== this.subject) return
    if (seemsAlive === isAlive) this.#see(observer)
    else if (seemsAlive) this.sightings.delete(observer)
  }

  #see(observer: string): void {
    if (!this.sightings.has(observer)) this.sightings.set(observer, this.nowMs())
  }
}
