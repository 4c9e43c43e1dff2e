import { protocolVersion } from '../../core/protocol/protocol-version.js'

/** All messages of this protocol version start with this text. */
const prefix = `{"v":${protocolVersion},"c":`

/** The text between the type and the sender's name. A line break stands for it, because no message contains one. */
const beforeSender = '","s":["'

/** Removes 18 constant bytes from the text of a message. They offset part of the bytes that encryption adds. */
export const shorten = (text: string): string =>
  text.startsWith(prefix) ? text.slice(prefix.length).replace(beforeSender, '\n') : text

/** Reverses `shorten`. */
export const restore = (text: string): string =>
  text.startsWith('"') ? prefix + text.replace('\n', beforeSender) : text
