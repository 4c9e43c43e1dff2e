import { formatAddress } from '../lib/address.js'
import { formatDuration } from '../lib/clock.js'
import type { State } from '../state/node-state.js'
import { emitUpdates, forgetGone } from '../state/peers/status-changes.js'
import { maxLagRounds } from '../state/tuning.js'

/** The work that is due about once a second. It runs with the heartbeat, because a timer of its own would wake an idle process. */
export const upkeep = (state: State<'own' | 'peers' | 'writes'>): void => {
  state.own.collect(state.now.monotonicMs)
  state.writes.emitPressure()
  forgetGone(state)
  reportLags(state)
}

/** Reports each live peer whose copy stays behind, with the likely cause. */
const reportLags = ({ peers, settings, now, journal }: State<'peers'>): void => {
  for (const replica of peers.behind()) {
    const lagMs = replica.lagMs(now.monotonicMs)
    if (lagMs < maxLagRounds * settings.roundIntervalMs) continue
    const { name, maxVersion, heardVersion } = replica
    const cause = peers.backPressure.has(name)
      ? 'they exceed maxKeysPerPeer or maxStateBytes of this node; publish less, or raise the limit'
      : 'they arrive too slowly or not at all; check that the network carries large messages (a wrong MTU stops them), and that this process is not overloaded'
    const message =
      `this node shows old values of ${name}: it has waited ${formatDuration(lagMs)} for newer ones ` +
      `(it has version ${maxVersion} of ${heardVersion}); ${cause}`
    journal.report({ kind: 'replication-lag', message, peer: name, address: formatAddress(replica.address) })
  }
}

/** Replaces all expired entries by their tombstones. Each node does this for its own copies. */
export const expireDue = (state: State<'own' | 'peers' | 'writes' | 'deadlines'>): void => {
  const { own, peers, writes, deadlines, now } = state
  for (let due = deadlines.takeDue(now.monotonicMs); due !== undefined; due = deadlines.takeDue(now.monotonicMs)) {
    const { owner, map, entry } = due
    const replica = peers.get(owner)
    if (map === own.entries) writes.expire(entry)
    else if (replica?.entries === map) {
      const change = peers.trackBytes(replica, () => replica.expire(entry))
      if (change !== undefined) emitUpdates(state, replica, [change])
    }
  }
}
