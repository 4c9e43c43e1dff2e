import { forgetGone, reportSlowResyncs } from './membership/lifecycle.js'
import { selectContacts } from './membership/selection.js'
import type { Parts } from './parts.js'
import { recentRounds } from './anti-entropy/tuning.js'

/** Starts an anti-entropy exchange with each contact of this round. */
export const startRound = (parts: Parts): void => {
  const { context, peers, seeds, activeView, exchange } = parts
  context.writeRates.round(context.now.monotonicMs)
  const contacts = selectContacts(context, peers, seeds, activeView)
  const digest = exchange.digest()
  for (const { address, peer, reason } of contacts) {
    if (reason === 'seed') exchange.initiator.askSeed(address, digest)
    else exchange.initiator.start(address, digest, peer)
  }
  context.emit({ kind: 'round', round: { contacts, digestPeers: digest.peers } })
}

/** A node that knows no live peer does not wait for its next round: it asks one seed after another until one answers. */
export const askNextSeed = (parts: Parts): void => {
  const { context, own, peers, seeds, exchange } = parts
  const nowMs = context.now.monotonicMs
  if (peers.live.size > 0 || nowMs < seeds.nextMs || own.status !== 'alive') return
  const seed = seeds.pick(context.random, nowMs)
  if (seed !== undefined) exchange.initiator.askSeed(seed, exchange.digest())
}

/** Raises this node's heartbeat, and does the housekeeping that needs no timer of its own. */
export const beat = (parts: Parts): void => {
  const { context, own, peers, writes, identity, exchange } = parts
  const { reachability, detector, silentPeers, advertisedAddress } = parts
  const { now, settings, emit } = context
  own.heartbeat += 1
  own.collect(settings.tombstoneGraceMs, now.monotonicMs)
  const rival = identity.tick((generation) => peers.clocks.isPlausible(generation))
  if (rival !== undefined) exchange.initiator.probeAddress(rival)
  writes.emitPressure()
  forgetGone(context, peers)
  peers.clocks.forgetGone()
  reachability.forgetOld()
  advertisedAddress.heartbeat()
  for (const replica of silentPeers.next()) detector.probe(replica)
  for (const replica of parts.recoveryProbes.next()) exchange.initiator.probe(replica)
  reportSlowResyncs(context, peers)
  peers.store.recentChanges.forgetUntil(now.monotonicMs - recentRounds * settings.roundIntervalMs)
  emit({ kind: 'heartbeat', heartbeat: { generation: own.generation, heartbeat: own.heartbeat } })
}
