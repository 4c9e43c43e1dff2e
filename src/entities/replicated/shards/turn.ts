import type { EntitiesContext } from '../../context.js'
import { Activation, maxTimerWork } from '../../runtime/activation.js'
import { absent } from '../../runtime/record.js'
import { decodeCall } from '../../runtime/commands.js'
import { type Change, fullLength, type Written } from '../../cluster/rpcs.js'
import type { ShardReplica } from './shard-replica.js'

/** The owner leaves the rest of a batch to the next one when its commands have produced this much text. */
const maxOutputLength = 1024 * 1024

/** The commands and timers that an owner runs for one change. The copy stays as it is until the owner applies that change. */
export class Turn {
  /** The entities of this turn. Only the last state of each one travels to the backup. */
  readonly lives = new Map<string, Activation>()
  readonly #nowMs: number
  /** The sums over these entities. */
  #length = 0
  #timerWork = 0

  constructor(
    private readonly copy: ShardReplica,
    private readonly context: EntitiesContext,
  ) {
    this.#nowMs = context.clock().wallMs
  }

  /** Whether the change has no room for a further entity. */
  get isFull(): boolean {
    return this.#length >= fullLength || this.#timerWork >= maxTimerWork
  }

  /** Returns the JSON of a `Result[]`. It stops early if the change is full, and the caller then sends the other calls again. */
  run(calls: readonly string[]): string {
    const results: string[] = []
    let outputLength = 0
    for (const text of calls) {
      const call = decodeCall(text)
      if (outputLength > maxOutputLength || (this.isFull && !this.lives.has(call.id))) break
      const life = this.#lifeOf(call.id)
      const result = this.#measured(life, () => life.run(call))
      results.push(result)
      outputLength += (life.state?.length ?? 0) + result.length
    }
    return `[${results.join()}]`
  }

  fireTimers(id: string): void {
    const life = this.#lifeOf(id)
    this.#measured(life, () => life.fireTimers())
  }

  /** What the turn has changed, and the entities that it has only used. */
  get change(): Pick<Change, 'written' | 'used'> {
    const written: Written[] = []
    const used: string[] = []
    for (const [id, life] of this.lives) {
      const before = this.copy.entities.get(id) ?? absent
      const state = life.state === before.state ? undefined : life.state
      const timers = life.timers === before.timers ? undefined : life.timers
      const addedEvents = life.events === before.events ? undefined : life.events.slice(before.events.length)
      const isChanged = state !== undefined || timers !== undefined || addedEvents !== undefined
      if (isChanged) written.push({ id, state, timers, addedEvents })
      else if (before.state !== null && this.context.idleMs < Infinity) used.push(id)
    }
    return { written, used: used.length > 0 ? used : undefined }
  }

  #lifeOf(id: string): Activation {
    const known = this.lives.get(id)
    if (known !== undefined) return known
    const life = new Activation(this.copy.entities.get(id) ?? absent, { id, nowMs: this.#nowMs }, this.context)
    this.lives.set(id, life)
    this.#length += id.length + life.length
    return life
  }

  /** Does some work on an entity, and adds its growth and its cost to the sums. */
  #measured<T>(life: Activation, work: () => T): T {
    const { length, timerWork } = life
    const result = work()
    this.#length += life.length - length
    this.#timerWork += life.timerWork - timerWork
    return result
  }
}
