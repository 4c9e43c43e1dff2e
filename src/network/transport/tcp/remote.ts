import type { Socket } from 'node:net'
import { formatAddress } from '../../../core/lib/address.js'
import { withoutMapping } from '../ip.js'

/** The remote `host:port`. A mapped IPv4 address is written as IPv4. */
export const remoteOf = ({ remoteAddress, remotePort }: Socket): string =>
  formatAddress({ host: withoutMapping(remoteAddress ?? 'unknown'), port: remotePort ?? 0 })
