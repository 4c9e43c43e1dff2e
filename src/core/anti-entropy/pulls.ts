import { BoundedMap } from '../lib/bounded-map.js'
import type { PeerTable } from '../membership/peer-table.js'
import type { Delta, DeltasMessage, PeerName, PullMessage, Sender } from '../protocol/message.js'
import { digestMaxVersion, digestRowOf, senderOf } from '../state/peer-state.js'
import type { Replica } from '../state/replica.js'
import type { Channel, Context } from '../step.js'
import { maxSources } from '../tuning.js'
import { type MessageBudget, RowList } from './message-budget.js'
import { PullSource } from './pull-source.js'

/** A version of a peer that another node has. */
type Offer = Pick<Delta, 'name' | 'generation' | 'senderMaxVersion'>

/** Writes of one peer that this node lacks. */
interface Want {
  readonly offer: Offer
  /** The node that has made the offer. */
  readonly source: PullSource
  /** Whether a rumor announced the writes. This node then announces them, too. */
  readonly isRumor: boolean
  /** The pull that asks for the writes, and the version of the copy when it was sent. */
  asked: { readonly source: PullSource; readonly version: number; readonly dueMs: number } | undefined
}

/**
 * Pulls the writes that this node has heard of and lacks: the lazy push of Plumtree (Leitão, Pereira and Rodrigues 2007).
 *
 * Each delta tells the max version of its sender. If the copy is still behind after the delta, the node asks that sender for the rest.
 * This one rule covers announcements, lost pushes, bursts and the state of a new node.
 *
 * - The writes of one peer are pulled from one node at a time, so that they arrive once.
 * - Each node gets one pull at a time, for at most one window of bytes. So a receiver gets only what it and its link can take.
 * - The peers of a pull take turns, so that a busy writer does not delay a quiet one.
 */
export class Pulls {
  /** In the order of their turns. */
  readonly #wants = new Map<PeerName, Want>()
  readonly #sources = new BoundedMap<PeerName, PullSource>(maxSources)
  #nextMs = Infinity

  constructor(
    private readonly context: Context,
    private readonly peers: PeerTable,
    private readonly budget: MessageBudget,
    private readonly takeNumber: () => number,
  ) {}

  /** When `send` has something to do; `Infinity` for never. */
  get nextMs(): number {
    return this.#nextMs
  }

  /** The peers whose writes this node is pulling from nodes that answer. Exchanges need not bring these writes. */
  get underWay(): PeerName[] {
    const isUnderWay = ({ source, offer }: Want): boolean => !source.isSilent && this.#lacking(offer) !== undefined
    return [...this.#wants.values()].filter(isUnderWay).map(({ offer }) => offer.name)
  }

  /** Whether this node lacks writes of a peer that a rumor has announced. */
  isRumor(name: PeerName): boolean {
    return this.#wants.get(name)?.isRumor === true
  }

  /**
   * Call it with each delta, after it was merged.
   *
   * @param route Where to send the pull: back over the connection of a rumor, or to the sender's address. Without it, the route stays.
   */
  offered({ name, generation, senderMaxVersion }: Offer, sender: Sender, route?: Channel | 'address'): void {
    const nowMs = this.context.now.monotonicMs
    const offer = { name, generation, senderMaxVersion }
    const known = this.#wants.get(name)
    if (known !== undefined) this.#nextMs = nowMs
    if (this.#lacking(offer) === undefined) return
    const source = this.#sourceOf(sender)
    if (route !== undefined) source.channel = route === 'address' ? undefined : { from: route.from, reply: route.reply }
    const isKept =
      known !== undefined && this.#lacking(known.offer) !== undefined && isBetter(known, offer, source, nowMs)
    const isRumor = typeof route === 'object' || known?.isRumor === true
    this.#wants.set(name, { ...(isKept ? known : { offer, source }), isRumor, asked: known?.asked })
    this.#nextMs = nowMs
  }

  /** Call it with the answer to a pull, after its deltas were merged. An answer that brings nothing counts as lost. */
  answered({ sender, pull = 0, deltas }: DeltasMessage): void {
    const source = this.#sources.get(sender.name)
    if (source?.isAwaited(pull) !== true) return
    const asked = [...this.#wants.values()].filter((want) => want.asked?.source === source)
    const isStuck = (want: Want): boolean => {
      const replica = this.#lacking(want.offer)
      return replica !== undefined && digestMaxVersion(replica) === want.asked?.version
    }
    if (asked.length > 0 && asked.every(isStuck)) return
    source.answered(pull, deltas)
    for (const want of asked) want.asked = undefined
    // The peers that were served go to the end of the turns.
    for (const { name } of deltas) {
      const served = this.#wants.get(name)
      if (served !== undefined && this.#wants.delete(name)) this.#wants.set(name, served)
    }
    this.#nextMs = this.context.now.monotonicMs
  }

  /** Sends the pulls that are due. */
  send(): void {
    const nowMs = this.context.now.monotonicMs
    if (nowMs < this.#nextMs) return
    const dueMs = ({ asked, source }: Want): number => Math.max(asked?.dueMs ?? -Infinity, source.dueMs)
    const due = new Map<PullSource, Want[]>()
    for (const [name, want] of this.#wants) {
      const { offer, source, asked } = want
      const isDue = dueMs(want) <= nowMs
      // Anti-entropy takes over from a source that stays silent.
      if (this.#lacking(offer) === undefined || (isDue && asked?.source === source && source.isSilent)) {
        this.#wants.delete(name)
      } else if (isDue) {
        const wants = due.get(source) ?? []
        wants.push(want)
        due.set(source, wants)
      }
    }
    for (const [source, wants] of due) this.#pull(source, wants)
    this.#nextMs = Infinity
    for (const want of this.#wants.values()) this.#nextMs = Math.min(this.#nextMs, dueMs(want))
  }

  /** The copy that lacks writes of an offer, if this node has the capacity for them. */
  #lacking({ name, generation, senderMaxVersion }: Offer): Replica | undefined {
    const { peers, context } = this
    const replica = peers.get(name)
    if (replica?.generation !== generation || digestMaxVersion(replica) >= senderMaxVersion) return undefined
    return peers.backPressure.isDeclined(name, context.now.monotonicMs) ? undefined : replica
  }

  #pull(source: PullSource, wants: readonly Want[]): void {
    const { own, settings, sizes, now, emit } = this.context
    const pull = this.takeNumber()
    const windowBytes = source.asked(pull)
    const list = new RowList(sizes)
    for (const want of wants) {
      const row = digestRowOf(this.peers.get(want.offer.name) as Replica, now.monotonicMs)
      // The first row goes out in any case: `digestBytes` may be smaller than a long name.
      if (!list.add(row, list.rows.length === 0 ? this.budget.bytes : this.budget.digestBytes)) break
      want.asked = { source, version: row.maxVersion, dueMs: source.dueMs }
    }
    const { cluster } = settings
    const message: PullMessage = { type: 'pull', cluster, sender: senderOf(own), pull, windowBytes, rows: list.rows }
    const { channel, sender: receiver } = source
    for (let copy = 0; copy < source.copies; copy++)
      emit(channel ? { kind: 'reply', channel, message } : { kind: 'send', to: receiver.address, receiver, message })
  }

  #sourceOf(sender: Sender): PullSource {
    const known = this.#sources.get(sender.name)
    const source = known?.sender.generation === sender.generation ? known : new PullSource(this.context, sender)
    if (known === undefined) this.#dropGoneSources()
    source.sender = sender
    this.#sources.set(sender.name, source)
    return source
  }

  /** A source keeps its last connection in memory, with the buffers. */
  #dropGoneSources(): void {
    for (const name of this.#sources.keys()) {
      if (this.peers.get(name)?.status !== 'alive') this.#sources.delete(name)
    }
  }
}

/** Whether a known offer is better than a new one. A source that answers comes first, and then the higher version. */
const isBetter = (known: Want, offer: Offer, source: PullSource, nowMs: number): boolean => {
  const moreMisses = source.misses(nowMs) - known.source.misses(nowMs)
  return moreMisses === 0 ? known.offer.senderMaxVersion > offer.senderMaxVersion : moreMisses > 0
}
