import { isFromFarFuture } from '../state/generation.js'
import type { Delta, DigestRow, PeerName } from '../state/messages/message.js'
import type { State } from '../state/node-state.js'
import { graceMs } from '../state/peers/forgotten-peers.js'

/** What a row or a delta says about the life of a peer. */
export type Sighting = Omit<DigestRow, 'maxVersion' | 'gcVersion'>

/**
 * Whether to ignore a peer because its grace time has ended. The sender then has a longer grace, and this node notes that it gossips
 * forgotten peers. The goodbye of a known peer counts at any age, and an observer shows all that its source keeps.
 */
export const isLongGone = (state: State<'peers'>, peer: Sighting, sender: PeerName): boolean => {
  const { settings, peers } = state
  if (peer.status === 'alive' || settings.isObserver || peer.ageMs < graceMs(settings, peer.status)) return false
  const known = peers.get(peer.name)
  if (peer.status === 'left' && peer.generation === known?.generation) return false
  if (known === undefined) noteOutdated(state, peer, sender)
  return true
}

/** Whether to request the state of the peer in a digest row. `compare` requests the peers that both nodes gossip. */
export const acceptsRow = (state: State<'peers'>, row: DigestRow, sender: PeerName): boolean => {
  const known = state.peers.get(row.name)
  if (known === undefined) return acceptsGeneration(state, row) && acceptsNewPeer(state, row, sender)
  return row.generation > known.generation && !state.peers.isGossiped(known) && acceptsGeneration(state, row)
}

/** Whether to apply a delta: it is about the known generation, a later one, or a new peer. */
export const acceptsDelta = (state: State<'peers'>, delta: Delta, sender: PeerName): boolean => {
  if (isLongGone(state, delta, sender)) return false
  const known = state.peers.get(delta.name)
  if (known?.generation === delta.generation) return true
  if (!acceptsGeneration(state, delta)) return false
  return known === undefined ? acceptsNewPeer(state, delta, sender) : delta.generation > known.generation
}

const acceptsGeneration = ({ now, journal }: State, { name, generation }: Sighting): boolean => {
  if (!isFromFarFuture(generation, now.wallMs)) return true
  const message = `${name} claims to have started more than 100 years from now, and is ignored: correct its clock and restart it`
  journal.report({ kind: 'far-future-generation', message, peer: name })
  return false
}

/** A live peer may replace one that failed or left. */
const acceptsNewPeer = (state: State<'peers'>, peer: Sighting, sender: PeerName): boolean => {
  const { peers, settings, journal } = state
  if (peers.forgotten.lastKnown(peer) !== undefined) {
    noteOutdated(state, peer, sender)
    return false
  }
  if (peer.status === 'alive' ? !peers.isFull : !peers.isTaken) return true
  const message = `more than maxPeers = ${settings.maxPeers} peers: ${peer.name} is not taken in; raise it, or find out who invents peers`
  journal.report({ kind: 'too-many-peers', message, peer: peer.name })
  return false
}

const noteOutdated = ({ peers }: State<'peers'>, peer: Sighting, sender: PeerName): void => {
  if (peers.get(sender) !== undefined) peers.discovery.heardForgotten(peer, sender)
}
