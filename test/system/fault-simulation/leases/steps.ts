import type { GossipNode } from '../../../../src/gossip/core/node.js'
import { messageBudget } from '../../../../src/gossip/core/state/messages/codec.js'
import type { DigestMessage, Message } from '../../../../src/gossip/core/state/messages/message.js'
import type { Settings } from '../../../../src/gossip/core/state/settings.js'
import { jsonSizes } from '../../../../src/gossip/network/wire/peer-state.js'
import type { Step } from '../checkers/index.js'
import { type Log, type Process, processOn, writeOf } from './log.js'

/** Logs what an application cannot see, so that an excuse applies only where its cause is present. */
export const logStep = (log: Log, { node, input, effects }: Step, settings: Settings): void => {
  const { host } = node.address
  if (input.kind === 'message') logHops(log, input.message, host)
  const process = processOn(log, host)
  if (process === undefined) return
  if (node.peers.size > process.knownHosts.size)
    for (const { address } of node.peers.all()) process.knownHosts.add(address.host)
  for (const effect of effects) {
    if (effect.kind === 'send' && effect.message.type === 'digest') logDigest(process, effect.message, node, settings)
  }
}

const logHops = ({ leases }: Log, message: Message, to: string): void => {
  if (!('deltas' in message)) return
  const hop = { from: message.sender.address.host, to }
  for (const { entries } of message.deltas) {
    for (const { kind, key, version } of entries) {
      const lease = kind === 'set' ? leases.get(key) : undefined
      if (lease !== undefined) writeOf(lease, version).hops.push(hop)
    }
  }
}

/** A digest that omits peers although it has room, such as a probe, says nothing about the size of the cluster. */
const logDigest = (process: Process, digest: DigestMessage, { own, peers }: GossipNode, settings: Settings): void => {
  const { complete, rows, declined = [] } = digest
  if (complete) process.isDigestFull = false
  else if (rows.length <= peers.gossiped.length) {
    const rowBytes = rows.map(jsonSizes.row)
    const nameBytes = declined.length === 0 ? [] : [jsonSizes.names, ...declined.map(jsonSizes.name)]
    const withOneMoreRow = [...nameBytes, ...rowBytes, Math.max(...rowBytes)].reduce((sum, bytes) => sum + bytes)
    process.isDigestFull ||= withOneMoreRow > messageBudget(settings, jsonSizes, own).digestBytes
  }
}

/**
 * Call it just before a process leaves. It sends no last writes to the peers that it considers failed. But its only peer has started its
 * last exchange, and so gets the goodbye, which has all writes of a small map. Encryption prevents that, because it needs a handshake.
 */
export const logLeave = (
  process: Process,
  { own, peers }: GossipNode,
  settings: Settings,
  isEncrypted: boolean,
): void => {
  const isMapSmall = own.entries.bytes <= settings.maxMessageBytes / 4
  if (peers.size === 1 && isMapSmall && !isEncrypted) return
  process.skippedHosts = Array.from(peers.failed, ({ address }) => address.host)
}
