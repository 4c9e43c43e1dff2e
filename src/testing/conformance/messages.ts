import type { Codec } from '../../core/protocol/codec.js'
import type { DigestMessage, DigestRow, RefusalMessage } from '../../core/protocol/message.js'

const row = (index: number): DigestRow => ({
  name: `peer-${String(index).padStart(6, '0')}`,
  generation: 1_700_000_000_000 * 1024 + index,
  heartbeat: 1000,
  maxVersion: 1000,
  gcVersion: 0,
  status: 'alive',
  ageMs: 0,
})

/** The sender and receiver of all messages. */
const node = { name: 'höst-π', address: { host: '127.0.0.1', port: 9000 }, generation: 1_700_000_000_000 * 1024 }

/** A message with an identifying number. */
export const numbered = (exchange: number, rows = 0): DigestMessage => ({
  type: 'digest',
  cluster: 'conformance',
  sender: node,
  receiver: node,
  exchange,
  to: '127.0.0.1:9000',
  complete: true,
  rows: Array.from({ length: rows }, (_, index) => row(index)),
})

/** The second message of a handshake. */
export const receiverRefusal: RefusalMessage = {
  type: 'refusal',
  cluster: 'conformance',
  sender: node,
  receiver: node,
  reason: 'receiver',
  expected: '',
  received: '',
}

/** A message that is within one row of the codec's size limit. */
export const largest = (codec: Codec, exchange: number): DigestMessage => {
  const bytes = (rows: number): number => Buffer.byteLength(codec.encode(numbered(exchange, rows)))
  // Binary search. Each row takes more than 16 bytes.
  let [fitting, tooMany] = [0, Math.ceil(codec.maxMessageBytes / 16)]
  while (tooMany - fitting > 1) {
    const rows = Math.floor((fitting + tooMany) / 2)
    if (bytes(rows) <= codec.maxMessageBytes) fitting = rows
    else tooMany = rows
  }
  return numbered(exchange, fitting)
}
