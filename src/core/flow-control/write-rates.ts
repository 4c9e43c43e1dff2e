import type { WriteRate } from '../protocol/message.js'
import { averageRounds } from '../tuning.js'
import { toWriteRate, WriteLimit } from './write-limit.js'

/** How fast this node may publish writes, and how fast its application writes. Exchanges balance the two between nodes. */
export class WriteRates {
  readonly #limit: WriteLimit
  readonly #wanted: WantedRate

  constructor(minPerSecond: number, roundIntervalMs: number, nowMs: number) {
    this.#limit = new WriteLimit(minPerSecond)
    this.#wanted = new WantedRate(averageRounds * roundIntervalMs, nowMs)
  }

  get limitPerSecond(): number {
    return this.#limit.perSecond
  }

  /** The average never quite reaches 0, so a rate that would be advertised as 0 is 0. */
  wantedPerSecond(nowMs: number): number {
    const perSecond = this.#wanted.perSecond(nowMs)
    return toWriteRate(perSecond) === 0 ? 0 : perSecond
  }

  /** The application wrote a key. */
  countWrite(nowMs: number): void {
    this.#wanted.add(nowMs)
  }

  /** Recent writes did not fit into a message. */
  congested(): void {
    this.#limit.congested()
  }

  round(nowMs: number): void {
    this.#limit.round(this.wantedPerSecond(nowMs))
  }

  /** The rates that a digest carries; `undefined` while there is no pressure. */
  advertised(nowMs: number): WriteRate | undefined {
    return this.#limit.advertised(this.wantedPerSecond(nowMs))
  }

  /** Balances this node's limit with that of a digest's sender. Returns the change of the sender's limit. */
  balance(partner: WriteRate | undefined, nowMs: number): number {
    return this.#limit.balance(this.wantedPerSecond(nowMs), partner)
  }

  /** Applies the change that a reply carries. */
  adjust(change: number): void {
    this.#limit.adjust(change)
  }
}

/** How many writes a second the application asks for: an exponentially weighted average. */
export class WantedRate {
  #count = 0
  #countedMs: number

  /** @param memoryMs After this time a write counts for a third (1/e). */
  constructor(
    private readonly memoryMs: number,
    nowMs: number,
  ) {
    this.#countedMs = nowMs
  }

  add(nowMs: number): void {
    this.#count = this.#decayed(nowMs) + 1
    this.#countedMs = nowMs
  }

  perSecond(nowMs: number): number {
    return (this.#decayed(nowMs) / this.memoryMs) * 1000
  }

  #decayed(nowMs: number): number {
    return this.#count === 0 ? 0 : this.#count * Math.exp((this.#countedMs - nowMs) / this.memoryMs)
  }
}
