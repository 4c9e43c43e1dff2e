import type { Generation } from '../generation.js'
import type { Address } from '../lib/address.js'
import { BoundedMap } from '../lib/bounded-map.js'
import type { PeerName } from '../protocol/message.js'

/** The last known generation and heartbeat of a forgotten peer. */
export interface EndedGeneration {
  readonly name: PeerName
  readonly address: Address
  readonly generation: Generation
  readonly heartbeat: number
}

/** The peers that this node has forgotten. Only a higher heartbeat or generation brings one back, and old gossip does not. */
export class ForgottenPeers {
  readonly #records: BoundedMap<PeerName, EndedGeneration>

  constructor(maxSize: number) {
    this.#records = new BoundedMap(maxSize)
  }

  /** Records a peer that the node removes. */
  remember({ name, address, generation, heartbeat }: EndedGeneration): void {
    this.#records.set(name, { name, address, generation, heartbeat })
  }

  /** Drops the record of a peer that has returned. */
  readmit(name: PeerName): void {
    this.#records.delete(name)
  }

  /** Returns the record of a peer, unless the given generation and heartbeat are newer. */
  lastKnown({ name, generation, heartbeat }: Omit<EndedGeneration, 'address'>): EndedGeneration | undefined {
    const record = this.#records.get(name)
    if (record === undefined) return undefined
    const isNewer = generation === record.generation ? heartbeat > record.heartbeat : generation > record.generation
    return isNewer ? undefined : record
  }
}
