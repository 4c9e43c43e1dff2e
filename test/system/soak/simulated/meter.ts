import { mean, sum } from '../../../../bench/lib/report.js'
import type { Store } from '../../../../src/features/storage/index.js'
import type { Gossip } from '../../../../src/gossip/index.js'
import type { SimulatedCluster } from '../../../../src/tools/testing/index.js'

/** The use of resources in some time, in bytes. */
export interface Usage {
  /** What the nodes have sent each other, without the copies of new pods. */
  readonly traffic: number
  /** What a new pod has got from its peers and the store until it was ready, on average. */
  readonly copy: number
  /** The rows that the pods have saved and loaded, without the copies of new pods. */
  readonly store: number
  /** What browsers have got. */
  readonly feed: number
  /** The data of the whole simulation at the end of that time. */
  readonly heap: number
}

/** Counts bytes. The network counts those of gossip, and each node those of its features. */
export class Meter {
  feedBytes = 0
  #storeBytes = 0
  #copies: number[] = []
  /** What has been sent, but does not belong to the next reading. It falls when a node stops, by the bytes of that node. */
  #excludedBytes = 0
  readonly #nodes = new Set<Gossip>()
  /** What each pod that is not ready has loaded and saved. */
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

  /** The store, with a count of the rows that this pod transfers. */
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
        // A store in memory returns its rows at once.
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

  /** Call it when a pod has become ready. */
  countCopy(gossip: Gossip): void {
    const { bytes } = gossip.traffic.received
    this.#excludedBytes += bytes
    this.#copies.push(bytes + (this.#startingStoreBytes.get(gossip) ?? 0))
    this.#startingStoreBytes.delete(gossip)
  }

  /** The transfers since the last reading. */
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
