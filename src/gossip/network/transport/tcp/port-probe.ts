import { type Address, formatAddress } from '../../../../lib/pure/address.js'
import { isLoopback } from '../../../../lib/hosts.js'
import { connectTo } from './dial.js'

/**
 * How long to wait for the probe to connect. Local connections are accepted immediately, but a closed port may never
 * respond, as in WSL's mirrored networking mode.
 */
const probeTimeoutMs = 100

/**
 * Rejects with `EADDRINUSE` if another program is accepting connections on this loopback address.
 *
 * macOS and Windows let us bind `127.0.0.1` on a port that another server has bound on all interfaces. Doing so would
 * steal that server's local traffic. We don't probe other addresses, because a sidecar proxy accepts connections on
 * every port, which would make a free port look taken.
 */
export const checkPortIsFree = async (bind: Address): Promise<void> => {
  if (bind.port === 0 || !isLoopback(bind.host)) return
  const socket = await connectTo(bind, probeTimeoutMs).catch(() => undefined)
  if (socket === undefined) return
  socket.destroy()
  throw Object.assign(new Error(`another program is listening on ${formatAddress(bind)}`), { code: 'EADDRINUSE' })
}
