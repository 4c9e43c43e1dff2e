import { formatAddress } from './lib/address.js'
import type { InnerMessage, Message, PullMessage } from './protocol/message.js'
import { answerObserver } from './observer/answer.js'
import type { Parts } from './parts.js'
import type { Channel } from './step.js'

/** Checks the sender of a message, then hands the message to the parts that it concerns. */
export const receiveMessage = (parts: Parts, message: Message, channel: Channel): void => {
  const { context, own, gate, identity, claim, reachability, localHealth, merger, advertisedAddress } = parts
  const { sender } = message
  if (message.type === 'refusal') {
    const isAnswer = reachability.handleRefusal(message, channel)
    if (message.reason !== 'name' || sender.name !== own.name) gate.reportRefusal(message, channel)
    else if (isAnswer) identity.refusedBy(sender)
    return
  }
  if (!gate.accept(message, channel) || reachability.handleEcho(message)) return
  if (message.type === 'digest' && message.from !== undefined) {
    return context.emit({ kind: 'reply', channel, message: answerObserver(context, parts.peers, message) })
  }
  if (message.type === 'digest' && claim.refuses(sender)) {
    gate.refuseName(message, channel)
    return claim.checkRival(sender)
  }
  if (sender.name !== own.name) claim.vacant(formatAddress(sender.address))
  advertisedAddress.heard(message)
  merger.updateAddress(sender)
  dispatch(parts, localHealth.trusted(message), channel)
}

const dispatch = (parts: Parts, message: InnerMessage, channel: Channel): void => {
  const { suspicions, indirectProbes, detector, exchange, activeView } = parts
  const { sender } = message
  switch (message.type) {
    case 'digest':
      suspicions.heard(sender, channel)
      exchange.reply(message, channel)
      return activeView.contactedBy(sender.name)
    case 'reply':
      detector.replied(message, channel)
      return exchange.finish(message, channel)
    case 'pull':
      return answerPull(parts, message, channel)
    case 'deltas':
      return exchange.receive(message, channel)
    case 'rumor':
      exchange.receive(message, channel)
      for (const report of message.suspicions ?? []) suspicions.receive(report, channel)
      for (const probe of message.probes ?? []) indirectProbes.receive(probe, sender)
      if (message.probes?.some(({ result }) => result !== undefined)) detector.indirectResult()
  }
}

/** A pull of this node's own writes also makes room for those that wait, and shows how fast the peer takes them. */
const answerPull = ({ context, writes, exchange, dissemination }: Parts, pull: PullMessage, channel: Channel): void => {
  const { own, settings } = context
  const row = pull.rows.find(({ name, generation }) => name === own.name && generation === own.generation)
  if (row !== undefined) writes.fillWindow(row.maxVersion, Math.min(pull.windowBytes, settings.maxMessageBytes))
  dissemination.pushes.pulled(pull, exchange.answer(pull, channel))
}
