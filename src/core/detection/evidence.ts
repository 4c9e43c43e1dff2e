import { merge, type Observable } from 'rxjs'
import { filterMap, mapToMany } from '../lib/operators.js'
import type { Merged } from '../replication/incoming-deltas.js'
import type { Outcome, Reply } from '../rounds/exchange.js'
import type { State } from '../state/node-state.js'
import { failedProbesOf, isSilent } from '../state/peers/phi-of-peer.js'
import type { Replica } from '../state/peers/replica.js'
import { recover } from '../state/peers/status-changes.js'
import { indirectTimeouts } from '../state/tuning.js'

type EvidenceState = State<'peers' | 'deadlines' | 'lossRate' | 'roundTrips'>

/**
 * Records the outcome of each exchange as evidence about its peer. Emits the live peers that there is a new reason to doubt: they have
 * failed a probe, or another node has declared them failed.
 */
export const doubts = (
  outcomes$: Observable<Outcome>,
  merged$: Observable<Merged>,
  state: EvidenceState,
): Observable<Replica> =>
  merge(
    outcomes$.pipe(filterMap((outcome) => record(state, outcome))),
    merged$.pipe(
      mapToMany(({ changes }) => changes),
      filterMap(({ kind, peer }) => (kind === 'reported-failed' ? peer : undefined)),
    ),
  )

/** What an outcome says about the probed peer. If another process answers at its address, the peer is unreachable. */
export const resultOf = (outcome: Outcome): 'ack' | 'unanswered' | 'unreachable' | undefined => {
  switch (outcome.kind) {
    case 'replied': {
      const { name, generation } = outcome.message.sender
      return name === outcome.request.peer?.name && generation === outcome.request.peer.generation
        ? 'ack'
        : 'unreachable'
    }
    case 'unreachable':
    case 'echoed':
      return 'unreachable'
    case 'late':
    case 'refused':
      return outcome.after === undefined ? 'unanswered' : undefined
    default:
      return undefined
  }
}

const record = (state: EvidenceState, outcome: Outcome): Replica | undefined => {
  const { peers, lossRate, now } = state
  const { peer, purpose } = outcome.request
  const result = resultOf(outcome)
  if (peer === undefined || result === undefined || peers.get(peer.name) !== peer) return undefined
  if (peer.status === 'alive' && purpose !== 'probe' && outcome.after === undefined) {
    if (result === 'ack') lossRate.answered()
    if (result === 'unanswered') lossRate.unanswered()
  }
  if (result === 'ack') recordAck(state, peer, outcome as Reply)
  if (result === 'ack' || peer.status !== 'alive' || !counts(state, peer)) return undefined
  const failedProbes = failedProbesOf(state, peer)
  if (result === 'unreachable') {
    // One failed attempt to connect ends all exchanges that wait for it, and is only one piece of evidence.
    if (failedProbes.unreachableMs === now.awakeMs) return undefined
    failedProbes.unreachableMs = now.awakeMs
  }
  failedProbes[result] += 1
  return peer
}

/** The ack of a probe ends the silence of a peer even if its heartbeat did not rise. It may have a longer heartbeat interval. */
const recordAck = (state: EvidenceState, peer: Replica, { request, elapsedMs }: Reply): void => {
  peer.shortestRoundTripMs = Math.min(peer.shortestRoundTripMs ?? Infinity, elapsedMs)
  peer.falseAlarms = undefined
  if (peer.status === 'alive') peer.clearDoubts()
  if (request.purpose !== 'probe' || peer.silentMs <= elapsedMs || peer.status === 'left') return
  peer.acknowledged()
  if (peer.status === 'failed') recover(state, peer)
}

/**
 * Whether a failed probe is evidence for this node. An indirect probe is evidence only for the node that requested it. After a false
 * alarm, a failed probe counts only if the peer is silent too.
 */
const counts = (state: EvidenceState, peer: Replica): boolean => {
  if (peer.suspicion === undefined && isHelping(state, peer)) return false
  return peer.falseAlarms?.isActive(state.now.awakeMs) !== true || isSilent(state, peer)
}

/** How long a node waits for its helpers. */
export const indirectTimeoutMs = ({ roundTrips }: State<'roundTrips'>): number =>
  indirectTimeouts * roundTrips.timeoutMs

/** Whether this node probes the peer for other nodes. */
export const isHelping = (state: State<'roundTrips'>, peer: Replica): boolean =>
  state.now.awakeMs - peer.helpedMs < 2 * indirectTimeoutMs(state)
