import type { Codec } from '../../../../src/gossip/network/codec.js'
import type { Message } from '../../../../src/gossip/core/state/messages/message.js'
import type { Checker } from './step.js'

/**
 * Checks that every message can be decoded and fits in `maxMessageBytes`. A digest may use at most half of that limit.
 */
export const messagesFit = (codec: Codec): Checker => {
  const fitting = new WeakSet<Message>() // the same digest may be sent to several peers
  const fault = (message: Message): string | undefined => {
    if (fitting.has(message)) return undefined
    fitting.add(message)
    const bytes = Buffer.byteLength(codec.encode(message))
    const maxBytes = codec.maxMessageBytes
    if (bytes > maxBytes) return `takes ${bytes} bytes, more than ${maxBytes}`
    if (message.type === 'digest' && bytes > maxBytes / 2) return `takes ${bytes} bytes, more than half`
    return undefined
  }
  return ({ node, input, effects }) => {
    if (input.kind === 'undecodable') return `${node.own.name} cannot decode: ${input.error.detail}`
    for (const effect of effects) {
      if (effect.kind !== 'send' && effect.kind !== 'reply') continue
      const found = fault(effect.message)
      if (found !== undefined) return `${node.own.name}: a ${effect.message.type} ${found}`
    }
    return undefined
  }
}
