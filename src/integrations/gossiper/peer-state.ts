import { parseAddress } from '../../core/lib/address.js'

/** A peer, as the events `new_peer` and `gossip` pass it. As a string it is its name. */
export class PeerState {
  readonly address: string
  readonly port: number
  /** Always `undefined`, as in npm `grapevine` 1.0.6. */
  readonly metadata = undefined

  /** @param name `host:port`, IPv6 hosts in brackets. */
  constructor(readonly name: string) {
    const { host, port } = parseAddress(name) ?? { host: name, port: 0 }
    this.address = host
    this.port = port
  }

  toString(): string {
    return this.name
  }
}
