import type { PeerTable } from '../membership/peer-table.js'
import { isSameAddress } from '../lib/address.js'
import type { Delta, DigestMessage, Sender, Status } from '../protocol/message.js'
import type { Replica } from '../state/replica.js'

/**
 * An empty delta that tells the initiator of an exchange about an earlier run of its own, which looks newer than the current one.
 *
 * This happens after its clock went back, or after its machine returned to a snapshot. This node remembers the run, although it does
 * not gossip it any more, and would ignore the current one. When the initiator learns of it, it takes a later generation.
 *
 * In the same way, a process that starts under the name of a live peer learns where that peer is, and can ask it (`NameClaim`).
 */
export const rememberedRun = ({ sender, rows }: DigestMessage, peers: PeerTable, wallMs: number): Delta | undefined => {
  const { name, generation } = sender
  const known = peers.get(name)
  if (known !== undefined && isNamesake(known, sender)) return withoutEntries(known, 'alive')
  const hidden = known !== undefined && !peers.isGossiped(known) ? known : undefined
  const heartbeat = rows.find((row) => row.name === name)?.heartbeat ?? 0
  const run = hidden ?? peers.forgotten.lastKnown({ name, generation, heartbeat }, wallMs)
  if (run === undefined || run.generation < generation) return undefined
  if (run.generation === generation && run.heartbeat <= heartbeat) return undefined
  return withoutEntries(run, 'failed')
}

/** Whether a live peer elsewhere has the name of the sender, which seems to have started later. */
const isNamesake = ({ status, generation, address }: Replica, sender: Sender): boolean =>
  status === 'alive' && generation < sender.generation && !isSameAddress(address, sender.address)

const withoutEntries = (
  { name, address, generation, heartbeat }: Pick<Delta, 'name' | 'address' | 'generation' | 'heartbeat'>,
  status: Status,
): Delta => {
  const nothing = { fromVersion: 0, gcVersion: 0, toVersion: 0, senderMaxVersion: 0, entries: [] }
  return { name, address, generation, heartbeat, status, ageMs: 0, ...nothing }
}
