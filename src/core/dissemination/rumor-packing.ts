import type { PeerTable } from '../membership/peer-table.js'
import type { Delta, SuspicionReport } from '../protocol/message.js'
import { packDelta } from '../anti-entropy/scuttle-depth.js'
import type { PeerGeneration } from '../state/fingerprint.js'
import type { PeerState } from '../state/peer-state.js'
import type { Context } from '../step.js'
import type { DueRumor, RumorQueue } from './rumor-queue.js'

/**
 * Packs rumors into one push, up to a number of bytes. A rumor that does not fit beside others waits for the next push. One that would not fit
 * alone is dropped.
 */
export class RumorPacking {
  readonly deltas: Delta[] = []
  readonly suspicions: SuspicionReport[] = []
  #bytes = 0

  constructor(
    private readonly context: Context,
    private readonly peers: PeerTable,
    /** The budget in bytes, without the envelope. */
    private readonly budgetBytes: number,
  ) {}

  /** Adds the deltas of these peers. */
  addDeltas(rumors: RumorQueue, due: readonly DueRumor[]): void {
    for (const rumor of due) {
      const holding = this.peers.stateOf(rumor.name)
      const packed = holding === undefined ? undefined : this.#pack(holding, rumor, this.budgetBytes - this.#bytes)
      if (packed === undefined && this.#bytes > 0) continue
      rumors.pushed(rumor.name)
      if (packed === undefined) continue
      this.deltas.push(packed.delta)
      this.#bytes += packed.bytes
    }
  }

  /** Adds the suspicions of these peers, up to half of the budget. Call it before `addDeltas`. */
  addSuspicions(rumors: RumorQueue, suspects: readonly PeerGeneration[]): void {
    const { sizes } = this.context
    let bytes = sizes.suspicions
    for (const suspect of suspects) {
      const report = this.suspicionOf(suspect)
      const reportBytes = report === undefined ? 0 : sizes.suspicion(report)
      const fits = bytes + reportBytes <= this.budgetBytes / 2
      if (!fits && this.suspicions.length > 0) continue
      rumors.pushed(suspect.name)
      if (report === undefined || !fits) continue
      this.suspicions.push(report)
      bytes += reportBytes
    }
    if (this.suspicions.length > 0) this.#bytes += bytes
  }

  /** The suspicion report about a live peer, if it is suspected. */
  suspicionOf({ name, generation }: PeerGeneration): SuspicionReport | undefined {
    const replica = this.peers.get(name)
    if (replica?.status !== 'alive' || replica.generation !== generation || replica.suspicion === undefined)
      return undefined
    const { heartbeat, unansweredBy, unreachableFrom } = replica.suspicion
    return { name, generation, heartbeat, unansweredBy, unreachableFrom }
  }

  /** Packs the delta that repeats the most recent writes and still fits. */
  #pack(holding: PeerState, rumor: DueRumor, budgetBytes: number): ReturnType<typeof packDelta> {
    if (holding.resync !== undefined || !this.peers.isGossiped(holding)) return undefined
    const { sizes, now } = this.context
    let packed: ReturnType<typeof packDelta>
    for (const from of new Set(this.#starts(holding, rumor))) {
      const missing = { peer: holding, fromVersion: Math.min(from, holding.maxVersion), isWholeMap: true }
      packed = packDelta(missing, budgetBytes, sizes, now.monotonicMs)
      if (packed?.delta.toVersion === holding.maxVersion) return packed
    }
    // other nodes cannot ask a peer that left for the rest, so a cut delta is better than none
    return holding.status === 'left' ? packed : undefined
  }

  /** The versions from which a delta may start, the best first. */
  #starts(holding: PeerState, { generation, overlapping, unpushed, newest }: DueRumor): readonly number[] {
    if (generation !== holding.generation) return [0]
    if (holding.status !== 'left') return [overlapping, unpushed, newest]
    // other nodes cannot request what they lack of a peer that left, so its own last push carries everything
    return holding === this.context.own ? [0, overlapping, unpushed] : [overlapping, unpushed]
  }
}
