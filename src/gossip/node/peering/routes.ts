// Asks the OS which of this machine's addresses it would use to reach another machine.
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { isIPv4 } from 'node:net'

/** Limits route lookups, since each one opens a socket. */
const maxRouteLookups = 16

/** Returns the source addresses of the routes to the first few `ips`, skipping any that have no route. */
export const sourceAddressesFor = async (ips: readonly string[]): Promise<readonly string[]> => {
  const sources = await Promise.all(ips.slice(0, maxRouteLookups).map(sourceAddressFor))
  return sources.filter((source) => source !== undefined)
}

/** Returns the source address that the OS would use to reach `ip`. Connecting a UDP socket doesn't send any packets. */
const sourceAddressFor = async (ip: string): Promise<string | undefined> => {
  const discardPort = 9
  const socket = createSocket(isIPv4(ip) ? 'udp4' : 'udp6')
  try {
    socket.connect(discardPort, ip)
    await once(socket, 'connect')
    return socket.address().address
  } catch {
    return undefined // there is no route
  } finally {
    socket.close()
  }
}
