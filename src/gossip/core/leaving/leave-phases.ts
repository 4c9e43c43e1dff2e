import type { Replica } from '../state/peers/replica.js'

/**
 * The phases of a leave.
 *
 * - `staying`: we haven't had to wait for any peer.
 * - `flushing`: we're waiting for peers to acknowledge our writes.
 * - `flushed`: the peers have our writes, or aren't worth waiting for.
 * - `left`: we've sent the goodbye, which is final.
 *
 * | from             | to       | when                                                    | method        |
 * | ---------------- | -------- | ------------------------------------------------------- | ------------- |
 * | staying, flushed | flushing | a `flush` command finds more than the goodbye can carry | `flushBegan`  |
 * | flushing         | flushed  | there's nobody left to wait for                         | `flushEnded`  |
 * | any              | left     | a `leave` command arrives, even if the flush is overdue | `saidGoodbye` |
 *
 * `targets` are our targets when the flush began. Some may have been declared failed since.
 */
type Phase =
  | { readonly kind: 'staying' }
  | {
      readonly kind: 'flushing'
      readonly targets: readonly Replica[]
      /** The peers that didn't acknowledge an earlier pass. */
      readonly givenUp: Set<Replica>
      /** When a live peer first had our writes, in awake time. */
      heldSinceMs: number | undefined
    }
  | { readonly kind: 'flushed'; readonly targets: readonly Replica[] }
  | { readonly kind: 'left' }

/** Tracks which phase of leaving this node is in, and what its flush has waited for. */
export class LeavePhases {
  #phase: Phase = { kind: 'staying' }

  /** The peers that the flush set out to wait for. The goodbye has to make up for whatever they didn't get. */
  get flushTargets(): readonly Replica[] {
    return 'targets' in this.#phase ? this.#phase.targets : []
  }

  flushBegan(targets: readonly Replica[]): void {
    this.#phase = { kind: 'flushing', targets, givenUp: new Set(), heldSinceMs: undefined }
  }

  flushEnded(): void {
    if (this.#phase.kind === 'flushing') this.#phase = { kind: 'flushed', targets: this.#phase.targets }
  }

  saidGoodbye(): void {
    this.#phase = { kind: 'left' }
  }

  /** Excludes a peer from the flush's later passes. */
  giveUpOn(peer: Replica): void {
    if (this.#phase.kind === 'flushing') this.#phase.givenUp.add(peer)
  }

  isWorthWaitingFor(peer: Replica): boolean {
    return this.#phase.kind === 'flushing' && !this.#phase.givenUp.has(peer)
  }

  /** Records that a live peer has our writes, and returns when that was first the case. */
  noteHolder(nowMs: number): number {
    if (this.#phase.kind !== 'flushing') return nowMs
    this.#phase.heldSinceMs ??= nowMs
    return this.#phase.heldSinceMs
  }
}
