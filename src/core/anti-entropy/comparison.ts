import type { PeerTable } from '../membership/peer-table.js'
import type { DigestRow, PeerName } from '../protocol/message.js'
import { digestRowOf, type PeerState } from '../state/peer-state.js'
import type { Context } from '../step.js'
import { requestRow } from './digest.js'
import { isBehind, isLifecycleNewer, type MissingDelta, missingDelta } from './missing-delta.js'

/** The differences between another node's digest and the state of this node. */
export class Comparison {
  /** Rows that request what this node lacks. */
  readonly requests: DigestRow[] = []
  /** Rows of peers of which this node knows a newer heartbeat or status. */
  readonly newer: DigestRow[] = []
  /** What the other node lacks. */
  readonly missing: MissingDelta[] = []

  /** @param declined The peers for whose state the other node has no capacity. */
  constructor(
    private readonly context: Context,
    private readonly peers: PeerTable,
    private readonly declined: readonly PeerName[] = [],
  ) {}

  /** Compares a row with the state of the same peer here. */
  compareRow(row: DigestRow, peer: PeerState | undefined): void {
    if (peer !== undefined && this.peers.isGossiped(peer)) {
      if (!this.compareVersions(row, peer)) this.compareLifecycle(row, peer)
    } else if (row.generation !== 0 && this.peers.isRequested(row.name)) this.requests.push(requestRow(row.name))
  }

  /** Compares only the versions. Returns whether this node lacks something. */
  compareVersions(row: DigestRow | undefined, peer: PeerState): boolean {
    const missing = missingDelta(peer, row)
    if (missing !== undefined && !this.#isDeclined(peer, row)) this.missing.push(missing)
    const isRequest = row !== undefined && isBehind(peer, row)
    if (isRequest) this.requests.push(this.#rowOf(peer))
    return isRequest
  }

  /** Compares only heartbeat and status. */
  compareLifecycle(row: DigestRow, peer: PeerState): void {
    if (isLifecycleNewer(peer, row)) this.newer.push(this.#rowOf(peer))
  }

  /** Finds the peers that a complete digest does not list. `known`: how many of its rows are about peers that this node knows. */
  compareAbsent(rows: readonly DigestRow[], known: number): void {
    if (known < this.peers.size + 1) this.compareAbsentAmong([this.context.own, ...this.peers.all()], rows)
  }

  /** Finds the peers among `candidates` that are not in `rows`, which must list all of them that the other node knows. */
  compareAbsentAmong(candidates: readonly PeerState[], rows: readonly DigestRow[]): void {
    const listed = new Set(rows.map((row) => row.name))
    for (const peer of candidates) {
      if (!listed.has(peer.name) && this.peers.isGossiped(peer)) this.compareVersions(undefined, peer)
    }
  }

  /** There may be capacity for a later run of a declined peer, so only the same run counts. */
  #isDeclined({ name, generation }: PeerState, row: DigestRow | undefined): boolean {
    return this.declined.length > 0 && row?.generation === generation && this.declined.includes(name)
  }

  #rowOf(peer: PeerState): DigestRow {
    return digestRowOf(peer, this.context.now.monotonicMs)
  }
}
