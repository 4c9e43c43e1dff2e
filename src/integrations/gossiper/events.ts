import type { Json } from '../../index.js'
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

/** The events about the cluster, with the arguments of their listeners. Peers are named `host:port`, IPv6 hosts in brackets. */
export interface ClusterEvents {
  /** Another process set a key. `expiresAt` is Unix ms, or `undefined` for a value that lasts. */
  update: [peer: string, key: string, value: Json, expiresAt: number | undefined]
  /** A key expired or was deleted, here or at another process. `value` and `expiresAt` describe the removed entry. */
  expire: [peer: string, key: string, value: Json, expiresAt: number | undefined]
  /** This process discovered a peer. Not emitted for seeds: they are known from the start. */
  new_peer: [peer: PeerState]
  /** A peer failed or stopped. */
  peer_failed: [peer: string]
  /** A peer that had failed or stopped is back. */
  peer_alive: [peer: string]
  /** A round begins: about once a second. */
  'gossip start': []
  /** This process contacted a peer in a round. */
  gossip: [peer: PeerState]
}

/** Calls the listeners of one event. */
export type Emit = <K extends keyof ClusterEvents>(event: K, ...args: ClusterEvents[K]) => void
