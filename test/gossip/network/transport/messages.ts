import type { Message } from '../../../../src/gossip/core/state/messages/message.js'

/** Returns a valid message. Use `padding` to make it larger. */
export const message = (exchange: number, padding = ''): Message => ({
  type: 'digest',
  cluster: 'test',
  sender: { name: `peer${padding}`, address: { host: '127.0.0.1', port: 9000 }, generation: 1 },
  exchange,
  to: '127.0.0.1:9000',
  complete: true,
  rows: [],
})

/** Returns a message as the line that is sent on the wire. */
export const lineOf = (content: Message): string => `["grapevine",${JSON.stringify(content)}]\n`
