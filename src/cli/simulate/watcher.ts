import type { MembershipEvent } from '../../core/state/events.js'
import type { GossipEnvironment } from '../../api/environment.js'

/** When each node saw an event. */
export type Sightings = Map<string, number>

/** Counts the effects of all nodes as they happen. This is much cheaper than subscribing to streams or comparing views. */
export class Watcher {
  /** Pairs in which one node shows another as alive. */
  knownPairs = 0
  /** The same for pairs across a split. */
  pairsAcross = 0
  /** How often a running, reachable node was declared failed. */
  falseFailures = 0
  readonly #running = new Set<string>()
  readonly #writes = new Map<string, Sightings>()
  readonly #arrivals = new Map<string, Sightings>()
  readonly #crashes = new Map<string, Sightings>()
  /** The side of each node in the last split. */
  #sides: ReadonlyMap<string, number> = new Map()
  #isSplit = false

  constructor(private readonly nowMs: () => number) {}

  readonly watch: GossipEnvironment['watch'] = (node, _input, effects) => {
    for (const effect of effects) {
      if (effect.kind === 'membership') this.#member(node.name, effect.event)
      else if (effect.kind === 'update' && this.#writes.size > 0) this.#see(this.#writes, effect.update.key, node.name)
    }
  }

  recordStart(name: string): void {
    this.#running.add(name)
  }

  /** Records a crash. The result fills with the times at which the other nodes detect it. */
  recordCrash(name: string): Sightings {
    this.#running.delete(name)
    return sightings(this.#crashes, name)
  }

  /** Records a split. Failures across it do not count as false. */
  recordSplit(sides: readonly (readonly string[])[]): void {
    this.#sides = new Map(sides.flatMap((names, side) => names.map((name) => [name, side] as const)))
    this.#isSplit = true
  }

  /** Records the end of the split. */
  recordHeal(): void {
    this.#isSplit = false
  }

  /** When each node got the key, filled in as time passes. */
  ofWrite(key: string): Sightings {
    return sightings(this.#writes, key)
  }

  /** When each node met the new peer, filled in as time passes. */
  ofNewcomer(name: string): Sightings {
    return sightings(this.#arrivals, name)
  }

  #member(observer: string, { kind, peer }: MembershipEvent): void {
    if (!this.#running.has(observer)) return
    const isAcross = this.#sides.get(observer) !== this.#sides.get(peer)
    if (kind === 'joined' || kind === 'recovered') {
      this.knownPairs += 1
      if (isAcross) this.pairsAcross += 1
      this.#see(this.#arrivals, peer, observer)
      this.#crashes.get(peer)?.delete(observer)
    } else if (kind === 'failed' || kind === 'left') {
      this.knownPairs -= 1
      if (isAcross) this.pairsAcross -= 1
      const isTrue = !this.#running.has(peer) || (isAcross && this.#isSplit)
      if (kind === 'failed' && !isTrue) this.falseFailures += 1
      this.#see(this.#crashes, peer, observer)
    }
  }

  #see(of: ReadonlyMap<string, Sightings>, what: string, observer: string): void {
    const seen = of.get(what)
    if (seen !== undefined && !seen.has(observer)) seen.set(observer, this.nowMs())
  }
}

const sightings = (all: Map<string, Sightings>, what: string): Sightings => {
  const made: Sightings = new Map()
  all.set(what, made)
  return made
}
