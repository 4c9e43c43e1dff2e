import type { Delta } from '../../../../src/gossip/core/state/messages/message.js'
import { only, type Step } from '../checkers/step.js'
import { type Log, type Process, processOn } from './log.js'

/**
 * Logs early copies, which are the partial copies that a joining process passes on before any member has replied to it.
 * Their deltas don't show that keys are missing, so the receiver can mistake its own copy for a whole one.
 */
export const logEarlyCopies = (log: Log, process: Process, step: Step): void => {
  const { input } = step
  if (input.kind === 'message' && input.message.type === 'reply' && input.message.isJoining !== true)
    process.hasMemberReply = true
  logSent(process, step)
  if (process.joinedMs === Infinity) logReceived(log, process, step)
}

const logSent = ({ hasMemberReply, sentEarlyCopies }: Process, { node, effects }: Step): void => {
  if (hasMemberReply && sentEarlyCopies.size === 0) return
  for (const { message } of [...only(effects, 'send'), ...only(effects, 'reply')]) {
    for (const delta of 'deltas' in message ? message.deltas : []) {
      const peer = node.peers.get(delta.name)
      if (peer === undefined || delta.entries.length === 0) continue
      const isEarly = !node.hasJoined && !hasMemberReply && peer.wholeVersion < delta.senderMaxVersion
      if (isEarly) sentEarlyCopies.set(idOf(delta), new Set(Array.from(peer.entries, ({ key }) => key)))
      else sentEarlyCopies.delete(idOf(delta))
    }
  }
}

const logReceived = (log: Log, { trustedEarlyCopies }: Process, { node: { peers }, input }: Step): void => {
  if (input.kind === 'message' && 'deltas' in input.message) {
    const sender = processOn(log, input.message.sender.address.host)
    for (const delta of input.message.deltas) {
      const keys = delta.entries.length > 0 ? sender?.sentEarlyCopies.get(idOf(delta)) : undefined
      const { name, senderMaxVersion: version } = delta
      if (keys !== undefined && peers.get(name)?.wholeVersion === version)
        trustedEarlyCopies.set(delta.address.host, { name, version, keys })
    }
  }
  for (const [host, { name, version }] of trustedEarlyCopies)
    if (peers.get(name)?.wholeVersion !== version) trustedEarlyCopies.delete(host)
}

const idOf = ({ name, generation, senderMaxVersion }: Delta): string => `${name} ${generation} ${senderMaxVersion}`
