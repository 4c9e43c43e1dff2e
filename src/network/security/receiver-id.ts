import { createHash } from 'node:crypto'
import { BoundedMap } from '../../core/lib/bounded-map.js'
import type { PeerName, Sender } from '../../core/protocol/message.js'

/** Only key holders choose names, so the id has to be long enough for accidental collisions only. */
export const receiverIdBytes = 5

/** The id in a message whose sender does not know the receiver. */
export const noReceiver = '0'.repeat(2 * receiverIdBytes)

const maxCached = 4096
const cache = new BoundedMap<PeerName, { readonly generation: number; readonly id: string }>(maxCached)

/** Identifies one run of one node: the first bytes of SHA-256 of `<generation> <name>`, in hexadecimal digits. */
export const receiverIdOf = ({ name, generation }: Sender): string => {
  const cached = cache.get(name)
  if (cached?.generation === generation) return cached.id
  const id = createHash('sha256').update(`${generation} ${name}`).digest().toString('hex', 0, receiverIdBytes)
  cache.set(name, { generation, id })
  return id
}
