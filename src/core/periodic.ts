import type { Contact, ContactReason } from './events.js'
import type { ActiveView } from './membership/active-view.js'
import { forgetGone } from './membership/lifecycle.js'
import type { PeerTable } from './membership/peer-table.js'
import { reportLags } from './membership/replica-updates.js'
import type { Seeds } from './membership/seeds.js'
import type { Parts } from './parts.js'
import type { Replica } from './state/replica.js'
import type { Context } from './step.js'
import { recentRounds } from './tuning.js'

/** Starts an anti-entropy exchange with each contact of this round. */
export const startRound = (parts: Parts): void => {
  const { context, peers, seeds, activeView, exchange } = parts
  context.roundTrips.round()
  const contacts = selectContacts(context, peers, seeds, activeView)
  const digest = exchange.digest()
  for (const { address, peer, reason } of contacts) {
    if (reason === 'seed') exchange.initiator.askSeed(address, digest)
    else exchange.initiator.start(address, digest, peer)
  }
  context.emit({ kind: 'round', round: { contacts, digestPeers: digest.peers } })
}

/** A node that searches the cluster does not wait for its next round: it asks one seed after another until one answers. */
export const askNextSeed = (parts: Parts): void => {
  const { context, own, joining, seeds, exchange } = parts
  const nowMs = context.now.monotonicMs
  if (!joining.isSearching || nowMs < seeds.nextMs || own.status !== 'alive') return
  const seed = seeds.pick(context.random, nowMs)
  if (seed !== undefined) exchange.initiator.askSeed(seed, exchange.digest())
}

/** Raises this node's heartbeat, and does the housekeeping that needs no timer of its own. */
export const beat = (parts: Parts): void => {
  const { context, own, peers, writes, identity, exchange } = parts
  const { reachability, detector, silentPeers, advertisedAddress } = parts
  const { now, settings, emit } = context
  own.heartbeat += 1
  own.collect(now.monotonicMs)
  parts.waking.heartbeat()
  const rival = identity.tick()
  if (rival !== undefined) exchange.initiator.probeAddress(rival)
  writes.emitPressure()
  forgetGone(context, peers)
  reachability.forgetOld()
  advertisedAddress.heartbeat()
  for (const replica of silentPeers.next()) detector.probe(replica)
  for (const replica of parts.recoveryProbes.next()) exchange.initiator.probe(replica)
  reportLags(context, peers)
  peers.store.recentChanges.forgetUntil(now.monotonicMs - recentRounds * settings.roundIntervalMs)
  emit({ kind: 'heartbeat', heartbeat: { generation: own.generation, heartbeat: own.heartbeat } })
}

/**
 * Chooses the gossip targets of one round.
 *
 * Most gossip goes to live peers. Failed peers and seeds are contacted with a probability that makes about one such contact a round in the
 * whole cluster: so partitions heal, at a constant cost. Suspects are probed elsewhere.
 */
export const selectContacts = (context: Context, peers: PeerTable, seeds: Seeds, partners: ActiveView): Contact[] => {
  const { random, now } = context
  const { live, failed } = peers
  const chance = (probability: number): boolean => random() < probability
  const contacts: Contact[] = partners.nextContacts().map(contactTo('live'))
  if (failed.size > 0 && chance(failed.size / (live.size + 1))) {
    contacts.push(...failed.pick(random, 1).map(contactTo('failed')))
  }
  if (chance(1 / Math.max(1, live.size + failed.size))) {
    const address = seeds.pick(random, now.monotonicMs)
    if (address !== undefined) contacts.push({ address, peer: undefined, reason: 'seed' })
  }
  return unique(contacts)
}

const contactTo =
  (reason: ContactReason) =>
  ({ address, name }: Replica): Contact => ({ address, peer: name, reason })

const unique = (contacts: readonly Contact[]): Contact[] =>
  contacts.filter(
    ({ address }, i) =>
      contacts.findIndex((other) => other.address.host === address.host && other.address.port === address.port) === i,
  )
