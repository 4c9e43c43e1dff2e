import { isSameAddress } from '../lib/address.js'
import type { PeerTable } from '../membership/peer-table.js'
import type { Delta, DigestMessage, DigestRow, PeerName, Sender, Status } from '../protocol/message.js'
import { ageMs, digestRowOf, type PeerState } from '../state/peer-state.js'
import type { Replica } from '../state/replica.js'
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

  /** @param declined The peers whose writes the other node does not want. */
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

  /** Finds the peers that a complete digest does not list. `known` counts its rows about peers that this node knows. */
  compareAbsent(rows: readonly DigestRow[], known: number): void {
    if (known < this.peers.size + 1) this.compareAbsentAmong([this.context.own, ...this.peers.all()], rows)
  }

  /** Finds the `candidates` that the other node does not know. `rows` must list every candidate that it knows. */
  compareAbsentAmong(candidates: readonly PeerState[], rows: readonly DigestRow[]): void {
    const listed = new Set(rows.map((row) => row.name))
    for (const peer of candidates) {
      if (!listed.has(peer.name) && this.peers.isGossiped(peer)) this.compareVersions(undefined, peer)
    }
  }

  /** Whether the other node declined this generation of the peer. A later generation may have a smaller state that fits. */
  #isDeclined({ name, generation }: PeerState, row: DigestRow | undefined): boolean {
    return this.declined.length > 0 && row?.generation === generation && this.declined.includes(name)
  }

  #rowOf(peer: PeerState): DigestRow {
    return digestRowOf(peer, this.context.now.monotonicMs)
  }
}

/**
 * An empty delta that tells the initiator of an exchange about a generation under its name that outranks its current
 * one.
 *
 * This happens after its clock went back, or after its machine was restored from a snapshot. This node no longer
 * gossips the old generation, but remembers it and would ignore the current one. The delta makes the initiator raise
 * its generation.
 *
 * In the same way, a process that starts under the name of a live peer learns that peer's address, and can probe it
 * (`NameClaim`).
 */
export const rememberedGeneration = ({ sender, rows }: DigestMessage, peers: PeerTable): Delta | undefined => {
  const { name, generation } = sender
  const known = peers.get(name)
  if (known !== undefined && isNamesake(known, sender)) return withoutEntries(known, 'alive')
  const heartbeat = rows.find((row) => row.name === name)?.heartbeat ?? 0
  const remembered = peers.ended(name)
  if (remembered === undefined || remembered.generation < generation) return undefined
  if (remembered.generation === generation && remembered.heartbeat <= heartbeat) return undefined
  return withoutEntries(remembered, 'failed')
}

/**
 * The goodbyes that the sender of these rows or deltas has missed, and that no node gossips any more. Without them, a node that was paused
 * during a deploy would report the old processes as failed.
 */
export const missedGoodbyes = (heard: readonly (DigestRow | Delta)[], peers: PeerTable, nowMs: number): Delta[] =>
  heard.flatMap(({ name, generation, status }) => {
    const ended = status === 'left' ? undefined : peers.ended(name)
    if (ended?.status !== 'left' || ended.generation !== generation) return []
    return { ...withoutEntries(ended, 'left'), ageMs: ageMs(ended, nowMs) }
  })

/** Whether a live peer at another address has the sender's name, and seems to have started before the sender. */
const isNamesake = ({ status, generation, address }: Replica, sender: Sender): boolean =>
  status === 'alive' && generation < sender.generation && !isSameAddress(address, sender.address)

const withoutEntries = (
  { name, address, generation, heartbeat }: Pick<Delta, 'name' | 'address' | 'generation' | 'heartbeat'>,
  status: Status,
): Delta => {
  const nothing = { fromVersion: 0, gcVersion: 0, toVersion: 0, senderMaxVersion: 0, entries: [] }
  return { name, address, generation, heartbeat, status, ageMs: 0, ...nothing }
}
