import type { ReplicatedContext } from '../context.js'
import { Activation, deferred } from '../../runtime/activation.js'
import { diffRecords, isEmptyDiff } from '../../runtime/record.js'
import { decodeCall } from '../../runtime/commands.js'
import type { ShardReplica } from './shard-replica.js'
import { fullBatchLength } from '../../cluster/rpcs.js'
import type { ShardChange, Written } from '../shard-data.js'
import { systemCommandName } from '../../runtime/system-commands.js'
import { maxTimerWork, type Ownership } from '../../runtime/timers/timer-run.js'

/** A turn ends when its commands have produced this many characters of states and results. This bounds its CPU time. */
const maxOutputLength = 1024 * 1024

/** The commands and timers that an owner runs for one change. The replica stays as it is until the owner applies that change. */
export class ShardTurn {
  /** The entities of this turn. Only the last state of each one travels to the backup. */
  readonly activations = new Map<string, Activation>()
  readonly nowMs: number
  hasSystemCommand = false
  /** The totals over all activations. */
  #length = 0
  #timerWork = 0

  constructor(
    private readonly replica: ShardReplica,
    private readonly ownershipOf: (id: string) => Ownership,
    private readonly context: ReplicatedContext,
  ) {
    this.nowMs = context.clock().wallMs
  }

  /** Whether the change has no room for a further entity. */
  get isFull(): boolean {
    return this.#length >= fullBatchLength || this.#timerWork >= maxTimerWork
  }

  /** Returns the JSON of a `Result[]`. It stops early if the change is full, and the caller then sends the other calls again. */
  run(calls: readonly string[]): string | typeof deferred {
    const results: string[] = []
    let outputLength = 0
    for (const json of calls) {
      const call = decodeCall(json)
      if (outputLength > maxOutputLength || (this.isFull && !this.activations.has(call.id))) break
      const activation = this.#activationOf(call.id)
      const result = this.#measured(activation, () => activation.run(call))
      if (result === deferred) break
      this.hasSystemCommand ||= call.name === systemCommandName
      results.push(result)
      outputLength += (activation.record.state?.length ?? 0) + result.length
    }
    return results.length === 0 ? deferred : `[${results.join()}]`
  }

  fireTimers(id: string): Activation {
    const activation = this.#activationOf(id)
    this.#measured(activation, () => activation.fireTimers())
    return activation
  }

  /** Returns the entities that the turn has changed, and those that it has only used. Call it once. */
  finish(): Pick<ShardChange, 'written' | 'used'> {
    const written: Written[] = []
    const used: string[] = []
    for (const [id, activation] of this.activations) {
      const before = this.replica.recordOf(id)
      activation.finish()
      const diff = diffRecords(before, activation.record)
      if (!isEmptyDiff(diff)) written.push({ id, ...diff })
      else if (before.state !== null && this.context.idleMs < Infinity) used.push(id)
    }
    return { written, used: used.length > 0 ? used : undefined }
  }

  #activationOf(id: string): Activation {
    const known = this.activations.get(id)
    if (known !== undefined) return known
    const activation = new Activation(
      this.replica.recordOf(id),
      { id, nowMs: this.nowMs },
      this.ownershipOf(id),
      this.context,
    )
    this.activations.set(id, activation)
    this.#length += id.length + activation.length
    return activation
  }

  /** Runs `work`, and adds the activation's growth and timer work to the totals. */
  #measured<T>(activation: Activation, work: () => T): T {
    const { length, timerWork } = activation
    const result = work()
    this.#length += activation.length - length
    this.#timerWork += activation.timerWork - timerWork
    return result
  }
}
