import { isLeft } from 'fp-ts/lib/Either.js'
import type { Message, Sender } from '../core/messages/message.js'
import type { Received } from '../transport/port.js'

/** Names the one run that accepts the message, so that a recording of it is useless elsewhere. */
export const addressedTo = (receiver: Sender | undefined, message: Message): Message =>
  receiver === undefined ? message : { ...message, receiver }

/** Addresses all replies to the sender of the received message. */
export const withAddressedReplies = (received: Received): Received => {
  if (isLeft(received.content)) return received
  const { sender } = received.content.right
  return { ...received, reply: (message) => received.reply(addressedTo(sender, message)) }
}
