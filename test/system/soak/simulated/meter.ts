import { mean, sum } from '../../../../bench/lib/report.js'
import type { Store } from '../../../../src/features/storage/index.js'
import type { Gossip } from '../../../../src/gossip/index.js'
import type { SimulatedCluster } from '../../../../src/tools/testing/index.js'

/** Resource usage over a period, in bytes. */
export interface Usage {
  /** Traffic between the nodes, excluding the initial copies made by new pods. */
  readonly traffic: number
  /** The average amount that a new pod received from its peers and the store before it became ready. */
  readonly copy: number
  /** The rows that the pods saved and loaded, excluding the initial copies made by new pods. */
  readonly store: number
  /** The data sent to browsers. */
  readonly feed: number
  /** The whole simulation's heap data at the end of the period. */
  readonly heap: number
}

/** Counts transferred bytes. The network counts gossip traffic, and each node counts its features' traffic. */
export class Meter {
  feedBytes = 0
  #storeBytes = 0
  #copies: number[] = []
  /** Bytes already sent that don't belong in the next reading. When a node stops, its bytes are subtracted. */
  #excludedBytes = 0
  readonly #nodes = new Set<Gossip>()
  /** The bytes loaded and saved so far by each pod that isn't ready yet. */
  readonly #startingStoreBytes = new Map<Gossip, number>()

  constructor(
    private readonly cluster: SimulatedCluster,
    readonly store: Store | undefined,
  ) {}

  add(gossip: Gossip): void {
    this.#nodes.add(gossip)
    const complete = (): void => {
      this.#nodes.delete(gossip)
      this.#excludedBytes -= gossip.traffic.sent.bytes
    }
    gossip.status$.subscribe({ complete })
  }

  /** Returns the store, wrapped to count the bytes that this pod loads and saves. */
  storeFor(gossip: Gossip): Store | undefined {
    const { store } = this
    if (store === undefined) return undefined
    this.#startingStoreBytes.set(gossip, 0)
    const count = (rows: readonly object[]): void => {
      const bytes = JSON.stringify(rows.filter((row) => !('isUnchanged' in row))).length
      const startingBytes = this.#startingStoreBytes.get(gossip)
      if (startingBytes === undefined) this.#storeBytes += bytes
      else this.#startingStoreBytes.set(gossip, startingBytes + bytes)
    }
    return {
      ...store,
      load: (...parameters) => {
        // The in-memory store returns its rows synchronously.
        const rows = store.load(...parameters) as Extract<ReturnType<Store['load']>, readonly unknown[]>
        count(rows)
        return rows
      },
      save: (...parameters) => {
        count(parameters[1])
        return store.save(...parameters)
      },
    }
  }

  /** Records the size of a pod's initial copy. Call it when the pod becomes ready. */
  countCopy(gossip: Gossip): void {
    const { bytes } = gossip.traffic.received
    this.#excludedBytes += bytes
    this.#copies.push(bytes + (this.#startingStoreBytes.get(gossip) ?? 0))
    this.#startingStoreBytes.delete(gossip)
  }

  /** Returns the bytes transferred since the last reading. */
  read(): Omit<Usage, 'heap'> {
    const sentBytes =
      this.cluster.network.traffic.bytes + sum([...this.#nodes].map(({ traffic }) => traffic.sent.bytes))
    const usage = {
      traffic: sentBytes - this.#excludedBytes,
      copy: mean(this.#copies),
      store: this.#storeBytes,
      feed: this.feedBytes,
    }
    this.#excludedBytes = sentBytes
    this.#copies = []
    this.#storeBytes = 0
    this.feedBytes = 0
    return usage
  }
}
