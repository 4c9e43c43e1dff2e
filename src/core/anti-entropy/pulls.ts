import { Window } from '../flow-control/window.js'
import { BoundedMap } from '../lib/bounded-map.js'
import type { PeerTable } from '../membership/peer-table.js'
import type { Delta, DeltasMessage, PeerName, PullMessage, Sender } from '../protocol/message.js'
import { digestMaxVersion, digestRowOf, senderOf } from '../state/peer-state.js'
import type { Replica } from '../state/replica.js'
import type { Channel, Context } from '../step.js'
import {
  doubledAfterLoss,
  initialWindowBytes,
  maxSources,
  minPullTimeoutMs,
  minWindowBytes,
  promptPulls,
} from '../tuning.js'
import { type MessageBudget, RowList } from './message-budget.js'

/** A version of a peer that another node has. */
export type Offer = Pick<Delta, 'name' | 'generation' | 'senderMaxVersion'>

/** Writes of one peer that this node lacks. */
interface Want {
  readonly offer: Offer
  /** The node that has made the offer. */
  readonly source: Source
  /** Whether a rumor announced the writes. This node then announces them, too. */
  readonly isRumor: boolean
  /** The pull that asks for the writes, and the version of the copy when it was sent. */
  asked: { readonly source: Source; readonly version: number; readonly dueMs: number } | undefined
}

/**
 * Pulls the writes that this node has heard of and lacks: the lazy push of Plumtree (Leitão, Pereira and Rodrigues 2007).
 *
 * Each delta tells the max version of its sender. If the copy is still behind after the delta, the node asks that sender for the rest.
 * This one rule covers announcements, lost pushes, bursts and the state of a new node.
 *
 * - The writes of one peer are pulled from one node at a time, so that they arrive once.
 * - Each node gets one pull at a time, for at most a `Window` of bytes. So a receiver gets only what it and its link can take.
 * - The peers of a pull take turns, so that a busy writer does not delay a quiet one.
 */
export class Pulls {
  /** In the order of their turns. */
  readonly #wants = new Map<PeerName, Want>()
  readonly #sources = new BoundedMap<PeerName, Source>(maxSources)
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

  /** The offers that this node is pulling from nodes that answer. Exchanges need not bring these writes. */
  get underWay(): Offer[] {
    return [...this.#wants.values()].flatMap(({ source, offer }) =>
      source.isSilent || this.lacking(offer) === undefined ? [] : [offer],
    )
  }

  /** Whether this node lacks writes of a peer that a rumor has announced. */
  isRumor(name: PeerName): boolean {
    return this.#wants.get(name)?.isRumor === true
  }

  /** The copy that lacks writes of an offer, if this node has the capacity for them. */
  lacking({ name, generation, senderMaxVersion }: Offer): Replica | undefined {
    const { peers, context } = this
    const replica = peers.get(name)
    if (replica?.generation !== generation || digestMaxVersion(replica) >= senderMaxVersion) return undefined
    return peers.backPressure.isDeclined(name, context.now.monotonicMs) ? undefined : replica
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
    if (this.lacking(offer) === undefined) return
    const source = this.#sourceOf(sender)
    if (route !== undefined) source.channel = route === 'address' ? undefined : { from: route.from, reply: route.reply }
    const isKept =
      known !== undefined && this.lacking(known.offer) !== undefined && isBetter(known, offer, source, nowMs)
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
      const replica = this.lacking(want.offer)
      return replica !== undefined && digestMaxVersion(replica) === want.asked?.version
    }
    if (asked.length > 0 && asked.every(isStuck)) return
    const isCut = deltas.some(({ toVersion, senderMaxVersion }) => toVersion < senderMaxVersion)
    source.answered(pull, isCut)
    for (const want of asked) want.asked = undefined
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
    const due = new Map<Source, Want[]>()
    for (const [name, want] of this.#wants) {
      const { offer, source, asked } = want
      const isDue = dueMs(want) <= nowMs
      // Anti-entropy takes over from a source that stays silent.
      if (this.lacking(offer) === undefined || (isDue && asked?.source === source && source.isSilent)) {
        this.#wants.delete(name)
      } else if (isDue) (due.get(source) ?? (due.set(source, []).get(source) as Want[])).push(want)
    }
    for (const [source, wants] of due) this.#pull(source, wants)
    this.#nextMs = Infinity
    for (const want of this.#wants.values()) this.#nextMs = Math.min(this.#nextMs, dueMs(want))
  }

  #pull(source: Source, wants: readonly Want[]): void {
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
    for (let copies = source.takeCopies(); copies > 0; copies--)
      emit(channel ? { kind: 'reply', channel, message } : { kind: 'send', to: receiver.address, receiver, message })
  }

  #sourceOf(sender: Sender): Source {
    const known = this.#sources.get(sender.name)
    const source = known?.sender.generation === sender.generation ? known : new Source(this.context, sender)
    source.sender = sender
    this.#sources.set(sender.name, source)
    return source
  }
}

/** Whether a known offer is better than a new one. A source that answers comes first, and then the higher version. */
const isBetter = (known: Want, offer: Offer, source: Source, nowMs: number): boolean => {
  const moreMisses = source.misses(nowMs) - known.source.misses(nowMs)
  return moreMisses === 0 ? known.offer.senderMaxVersion > offer.senderMaxVersion : moreMisses > 0
}

/** The pulls to one node since its last answer. */
interface Unanswered {
  /** The number of the first one, and when it was sent. */
  readonly first: number
  readonly sentMs: number
  count: number
  /** The sum of their timeouts. */
  waitedMs: number
}

/** A node from which this node pulls. */
class Source {
  /** The connection that the node has opened. It needs no new one, and works behind a firewall. */
  channel: Channel | undefined
  /** When the answer to the last pull is overdue. */
  dueMs = -Infinity
  readonly #window: Window
  #roundTripMs: number
  #unanswered: Unanswered | undefined
  #doubledLeft = 0

  constructor(
    private readonly context: Context,
    public sender: Sender,
  ) {
    const { settings, roundTrips } = context
    this.#window = new Window(settings.probeTimeoutMs, settings.maxMessageBytes)
    this.#roundTripMs = roundTrips.medianMs
  }

  /** Whether the node has left pulls unanswered for as long as an exchange may take. */
  get isSilent(): boolean {
    const { count = 0, waitedMs = 0 } = this.#unanswered ?? {}
    const { settings, roundTrips } = this.context
    return count > 1 && waitedMs >= Math.max(settings.exchangeTimeoutMs, roundTrips.timeoutMs)
  }

  /** How many pulls in a row are overdue. */
  misses(nowMs: number): number {
    return (this.#unanswered?.count ?? 0) - Number(nowMs < this.dueMs)
  }

  isAwaited(pull: number): boolean {
    return pull >= (this.#unanswered?.first ?? Infinity)
  }

  /**
   * Notes a pull, and returns its window. Each repetition has a smaller one, because the first answer may only be slow. So it can
   * follow soon.
   */
  asked(pull: number): number {
    const { now, settings, roundTrips } = this.context
    const unanswered = (this.#unanswered ??= { first: pull, sentMs: now.monotonicMs, count: 0, waitedMs: 0 })
    unanswered.count += 1
    const usualMs = Math.min(minPullTimeoutMs + 1.5 * this.#roundTripMs, settings.exchangeTimeoutMs)
    const backoffMs = Math.min(usualMs * 2 ** (unanswered.count - promptPulls), 2 * roundTrips.timeoutMs)
    const timeoutMs = Math.max(usualMs, backoffMs)
    unanswered.waitedMs += timeoutMs
    this.dueMs = now.monotonicMs + timeoutMs
    const { bytes } = this.#window
    if (unanswered.count === 1) return bytes
    return Math.max(minWindowBytes, Math.floor(Math.min(bytes, initialWindowBytes) / 2 ** (unanswered.count - 1)))
  }

  /** How many times to send the next pull. */
  takeCopies(): number {
    return this.#doubledLeft-- > 0 ? 2 : 1
  }

  answered(pull: number, isCut: boolean): void {
    if (pull === this.#unanswered?.first) {
      this.#roundTripMs = this.context.now.monotonicMs - this.#unanswered.sentMs
      this.#window.measured(this.#roundTripMs, isCut)
    } else this.#doubledLeft = doubledAfterLoss
    // A full window is a large part of what the link carries.
    if (isCut && pull === this.#unanswered?.first) this.#doubledLeft = 0
    this.#unanswered = undefined
    this.dueMs = -Infinity
  }
}
