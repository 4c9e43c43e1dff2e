import { type Address, formatAddress } from '../../../../lib/pure/address.js'
import { isLoopback } from '../../../../lib/hosts.js'
import { connectTo } from './dial.js'

/** The system accepts a local connection at once. A closed port may stay silent, as it does in the mirrored network of WSL. */
const probeTimeoutMs = 100

/**
 * Rejects with `EADDRINUSE` if a program accepts connections at this loopback address.
 *
 * macOS and Windows let a server bind `127.0.0.1` on a port that another one has bound on all interfaces, and then give it the local
 * requests of that other server. Other addresses are not probed, because a sidecar accepts connections to all their ports.
 */
export const checkPortIsFree = async (bind: Address): Promise<void> => {
  if (bind.port === 0 || !isLoopback(bind.host)) return
  const socket = await connectTo(bind, probeTimeoutMs).catch(() => undefined)
  if (socket === undefined) return
  socket.destroy()
  throw Object.assign(new Error(`another program listens on ${formatAddress(bind)}`), { code: 'EADDRINUSE' })
}
