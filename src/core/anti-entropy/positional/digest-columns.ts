import type { Versions } from '../../protocol/message.js'
import type { Sizes } from '../../protocol/sizes.js'
import type { DigestView } from '../../state/peer-store.js'
import type { Section } from '../../state/membership-list.js'

/** A column of heartbeats, whole or truncated. */
export interface HeartbeatColumn {
  readonly bytes: number
  readonly bytesWith: (heartbeat: number) => number
  readonly push: (heartbeat: number) => void
}

/** The columns of a positional digest: a heartbeat and two versions for each peer, up to a number of bytes. */
export class DigestColumns {
  readonly #maxVersions: Column
  readonly #gcVersions: Column
  readonly #sectionSizes: number[] = []
  readonly #fingerprints: Column
  #sectionSizeBytes = 0

  constructor(
    private readonly state: DigestView,
    private readonly sizes: Sizes,
    private readonly heartbeats: HeartbeatColumn,
    private readonly budget: number,
  ) {
    this.#maxVersions = new Column(sizes)
    this.#gcVersions = new Column(sizes)
    this.#fingerprints = new Column(sizes)
  }

  get versions(): Versions {
    return { max: this.#maxVersions.numbers, gc: this.#gcVersions.numbers }
  }

  get sections(): { sizes: readonly number[]; fingerprints: readonly number[] } {
    return { sizes: this.#sectionSizes, fingerprints: this.#fingerprints.numbers }
  }

  /** Starts a section. Its peers follow. Returns false if it does not fit. */
  startSection({ size, fingerprint }: Section): boolean {
    const sizeBytes = this.sizes.number(size)
    const addedBytes = this.#fingerprints.bytesWith(fingerprint) - this.#fingerprints.bytes + sizeBytes
    if (this.#bytes + addedBytes > this.budget) return false
    this.#sectionSizes.push(size)
    this.#sectionSizeBytes += sizeBytes
    this.#fingerprints.push(fingerprint)
    return true
  }

  /** Adds a peer. Returns false if it does not fit. A peer that is not alive, or has no heartbeat yet, gets zeros. */
  addPeer(slot: number): boolean {
    const { state } = this
    const heartbeat = state.isAlive(slot) ? state.heartbeat(slot) : 0
    const [max, gc] = heartbeat === 0 ? [0, 0] : [state.maxVersion(slot), state.gcVersion(slot)]
    const peerBytes =
      this.heartbeats.bytesWith(heartbeat) + this.#maxVersions.bytesWith(max) + this.#gcVersions.bytesWith(gc)
    if (peerBytes + this.#sectionBytes > this.budget) return false
    this.heartbeats.push(heartbeat)
    this.#maxVersions.push(max)
    this.#gcVersions.push(gc)
    return true
  }

  get #sectionBytes(): number {
    return this.#sectionSizeBytes + this.#fingerprints.bytes
  }

  get #bytes(): number {
    return this.heartbeats.bytes + this.#maxVersions.bytes + this.#gcVersions.bytes + this.#sectionBytes
  }
}

/** A list of numbers in a message. Zeros at the end are left out. */
export class Column {
  readonly numbers: number[] = []
  /** Zeros that follow `numbers`. */
  #zeros = 0
  #bytes = 0

  constructor(private readonly sizes: Pick<Sizes, 'number'>) {}

  get bytes(): number {
    return this.#bytes
  }

  /** The size with one more number. */
  bytesWith(number: number): number {
    return number === 0 ? this.#bytes : this.#bytes + this.#zeros * this.sizes.number(0) + this.sizes.number(number)
  }

  push(number: number): void {
    if (number === 0) {
      this.#zeros += 1
      return
    }
    this.#bytes = this.bytesWith(number)
    for (; this.#zeros > 0; this.#zeros--) this.numbers.push(0)
    this.numbers.push(number)
  }
}
