import type { Address } from '../lib/address.js'
import type { DigestRow } from '../protocol/message.js'
import { digestGcVersion, digestMaxVersion, type PeerState } from '../state/peer-state.js'
import type { Context } from '../step.js'
import type { Digest } from './digest.js'
import type { ExchangeInitiator } from './exchange-initiator.js'

/**
 * What another node lacks of a peer's state.
 *
 * If `fromVersion` is 0 although the other node has a copy, it lacks tombstones that were collected, and builds the copy again (a
 * resync).
 */
export interface MissingDelta {
  readonly peer: PeerState
  /** The other node has all versions up to this one. */
  readonly fromVersion: number
  /** Whether the other node needs the whole map. */
  readonly isWholeMap: boolean
  /** Set if the other node does not know this generation of the peer. */
  readonly isUnknownPeer?: true
}

/** What the sender of a digest row lacks of `peer`; `undefined` if a delta would tell it nothing. Without a row it lacks everything. */
export const missingDelta = (peer: PeerState, row: DigestRow | undefined): MissingDelta | undefined => {
  const isResyncing = peer.resync !== undefined
  if (row === undefined || row.generation < peer.generation) {
    // even an empty delta introduces the peer
    return { peer, fromVersion: isResyncing ? peer.maxVersion : 0, isWholeMap: true, isUnknownPeer: true }
  }
  // a half-built copy would show a state that the peer never had
  if (isResyncing || row.generation > peer.generation) return undefined
  // the sender resyncs to a version that this node does not have
  if (row.gcVersion > peer.maxVersion) return undefined
  if (row.maxVersion < peer.maxVersion) {
    const needsResync = row.maxVersion < peer.gcVersion && row.gcVersion < peer.gcVersion
    const isWholeMap = needsResync || row.maxVersion < row.gcVersion
    return { peer, fromVersion: needsResync ? 0 : row.maxVersion, isWholeMap }
  }
  // the maps are equal, but the sender does not know yet which tombstones it may drop
  const lacksGcVersion = row.maxVersion === peer.maxVersion && row.gcVersion < peer.gcVersion
  return lacksGcVersion ? { peer, fromVersion: row.maxVersion, isWholeMap: false } : undefined
}

/** Whether the sender of `row` has writes of `peer` that this node lacks. */
export const isBehind = (peer: PeerState, row: DigestRow): boolean => {
  if (row.generation !== peer.generation) return row.generation > peer.generation
  const maxVersion = digestMaxVersion(peer)
  return row.maxVersion !== maxVersion ? row.maxVersion > maxVersion : row.gcVersion > digestGcVersion(peer)
}

/** Whether this node knows a newer heartbeat of the same generation, or that the peer left. */
export const isLifecycleNewer = (peer: PeerState, row: DigestRow): boolean =>
  peer.generation === row.generation &&
  (peer.heartbeat > row.heartbeat || (peer.status === 'left' && row.status !== 'left'))

/**
 * Catch-up: repeats an exchange whose message was full, without waiting for a round. `Pulls` fetches the rest of a cut delta, and the next
 * exchange finds the peers that did not fit at all. There is one such exchange at a time, because two would bring the same part.
 */
export class CatchUp {
  /** The number of the exchange that requested the last part; -1 if there was none. */
  #exchange = -1
  /** The last node that had more to send while a request was open. */
  #nextSource: Address | undefined

  constructor(
    private readonly context: Context,
    private readonly initiator: ExchangeInitiator,
    private readonly makeDigest: () => Digest,
  ) {}

  /** Requests the next part. Returns false if the reply to the last request may still arrive. */
  requestNext(from: Address): boolean {
    const { now, roundTrips } = this.context
    if (this.initiator.pending.isOpen(this.#exchange, now.monotonicMs - roundTrips.timeoutMs)) {
      this.#nextSource = from
      return false
    }
    this.#exchange = this.initiator.start(from, this.makeDigest())
    return true
  }

  /**
   * Call it when a reply leaves nothing to fetch. Its sender may lack state too, so the catch-up continues with the
   * next source.
   */
  exhausted(exchange: number): void {
    const source = this.#nextSource
    if (source === undefined || exchange !== this.#exchange) return
    this.#nextSource = undefined
    this.requestNext(source)
  }
}
