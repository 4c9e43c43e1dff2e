import type { GossipNode } from '../../../src/core/node.js'
import { hashOf, addHash } from '../../../src/core/state/fingerprint.js'
import { flag } from '../../../src/core/state/peer-store.js'
import type { Checker } from './step.js'

/** The cached counts and indexes of a node match its state. */
export const indexesMatch = (): Checker => (step) => {
  const fault = lists(step.node) ?? roster(step.node)
  return fault === undefined ? undefined : `${step.node.own.name}: ${fault}`
}

const lists = ({ peers }: GossipNode): string | undefined => {
  const { live, failed, left, store, size } = peers
  if (live.size + failed.size + left.size !== size) return `${size} peers are not as many as those of each status`
  for (const [status, group] of Object.entries({ alive: live, failed, left })) {
    for (const replica of group) if (replica.status !== status) return `${replica.name} stands among the ${status}`
  }
  for (const { name, slot, status, failedProbes, suspicion, resync } of peers.all()) {
    const isSuspected = suspicion !== undefined && status === 'alive'
    const isUnsettled = isSuspected || failedProbes !== undefined || resync !== undefined
    if (isUnsettled !== store.unsettled.has(slot)) return `whether something goes on about ${name} is noted wrongly`
  }
  const unknown = peers.backPressure.declinedPeers(-Infinity).find((name) => peers.get(name) === undefined)
  return unknown === undefined ? undefined : `${unknown} is held back and not held`
}

const roster = ({ own, peers }: GossipNode): string | undefined => {
  const { records, membershipList } = peers.store
  let fingerprint = hashOf(own)
  let size = 1
  for (const replica of peers.all()) {
    if ((records.flags(replica.slot) & flag.listed) === 0) continue
    fingerprint = addHash(fingerprint, hashOf(replica))
    size += 1
  }
  const isRight = membershipList.size === size && membershipList.fingerprint === fingerprint
  return isRight ? undefined : `its membership list of ${membershipList.size} is not that of the ${size} on it`
}
