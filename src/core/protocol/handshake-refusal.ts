import type { Message, RefusalMessage } from './message.js'

/** Whether a message is the second step of a handshake. The exchange continues after it, unlike after other refusals. */
export const isHandshakeRefusal = (message: Message): message is RefusalMessage & { readonly reason: 'receiver' } =>
  message.type === 'refusal' && message.reason === 'receiver'
