import { type Generation, isFromFarFuture, isOutOfReach } from '../generation.js'
import type { Instant } from '../lib/clock.js'
import type { PeerName } from '../protocol/message.js'
import type { PeerGeneration } from '../state/fingerprint.js'
import type { Context } from '../step.js'

interface AheadRun {
  readonly generation: Generation
  readonly heardMs: number
}

/**
 * Finds wall clocks that are wrong. A run that started more than a year ahead of this node's clock has a wrong clock. If that is true of
 * most runs, this node's own clock is wrong.
 */
export class WallClocks {
  /** The runs that are far ahead, by name. */
  readonly #ahead = new Map<PeerName, AheadRun>()
  /** In which step the majority was determined. A message may contain thousands of runs. */
  #determinedAt: Instant | undefined
  #areMostAhead = false

  constructor(
    private readonly context: Context,
    private readonly knownRuns: () => Iterable<PeerGeneration>,
  ) {}

  /** Returns whether to accept a run. Reports a wrong clock the first time. */
  checkGeneration({ name, generation }: PeerGeneration): boolean {
    const { now, settings } = this.context
    if (!isFromFarFuture(generation, now.wallMs)) {
      this.#ahead.delete(name)
      return true
    }
    if (isOutOfReach(generation)) {
      this.#reportPeer(name)
      return false
    }
    const isKnown = this.#ahead.has(name)
    if (isKnown || this.#ahead.size < settings.maxPeers) this.#ahead.set(name, { generation, heardMs: now.monotonicMs })
    const isOwnClockWrong = this.#isOwnClockWrong()
    if (isKnown) return isOwnClockWrong
    if (isOwnClockWrong) this.#reportOwn(name)
    else this.#reportPeer(name)
    return isOwnClockWrong
  }

  /** Whether other nodes would accept a generation. */
  isPlausible(generation: Generation): boolean {
    const isAhead = isFromFarFuture(generation, this.context.now.wallMs)
    return !isAhead || (!isOutOfReach(generation) && this.#isOwnClockWrong())
  }

  /** Drops runs that were not heard of for `failedGraceMs`, so that they do not count against this node's clock for ever. */
  forgetGone(): void {
    const { now, settings } = this.context
    for (const [name, { heardMs }] of this.#ahead) {
      if (now.monotonicMs - heardMs >= settings.failedGraceMs) this.#ahead.delete(name)
    }
  }

  #isOwnClockWrong(): boolean {
    const { now } = this.context
    if (this.#determinedAt === now) return this.#areMostAhead
    const generations = new Map<PeerName, Generation>()
    for (const { name, generation } of this.knownRuns()) generations.set(name, generation)
    for (const [name, { generation }] of this.#ahead) generations.set(name, generation)
    const ahead = [...generations.values()].filter((generation) => isFromFarFuture(generation, now.wallMs))
    this.#determinedAt = now
    this.#areMostAhead = 2 * ahead.length > generations.size
    return this.#areMostAhead
  }

  #reportOwn(peer: PeerName): void {
    const message = `most peers' clocks are more than a year ahead of this node's: set the clock of this machine`
    this.context.report({ kind: 'own-clock', message, peer })
  }

  #reportPeer(peer: PeerName): void {
    const message = `the clock of ${peer} is more than a year ahead: ignored until it is set right and the peer restarted`
    this.context.report({ kind: 'far-future-generation', message, peer })
  }
}
