import { Subject, type Subscription } from 'rxjs'
import { paced } from '../../core/lib/operators.js'
import { reasonOf, show } from '../../lib/show.js'
import type { EntitiesContext } from '../context.js'
import { textOf } from '../protocol/json-text.js'
import type { Failure, Result } from '../protocol/steps.js'
import { shardCount, shardOf } from '../protocol/teams.js'
import { EntityError } from '../types.js'
import { backlog, type Command, Lane } from './lane.js'

const maxIdLength = 1000
/** The memory for waiting commands, in characters. */
const maxWaitingLength = 256 * 1024 * 1024
/** What a waiting command takes beside its texts. */
const overheadLength = 200

/** The calling side of a process: it checks each command, gives it to the lane of its shard, and ends it at its timeout. */
export class Dispatcher {
  readonly #lanes: readonly Lane[]
  readonly #dispatched = new Subject<void>()
  readonly #becameIdle = new Subject<void>()
  readonly #timeouts: Subscription
  #waitingLength = 0

  /** Emits when the last waiting command has its result. */
  readonly becameIdle$ = this.#becameIdle.asObservable()

  constructor(private readonly context: EntitiesContext) {
    const { scheduler, timeoutMs } = context
    this.#lanes = Array.from({ length: shardCount }, (_, shard) => new Lane(shard, context))
    // All commands have the same timeout, so one timer for the oldest is enough.
    const waitMsOf = ({ oldest }: Lane): number => (oldest ? oldest.deadlineMs - scheduler.now() : timeoutMs)
    const pauseMs = (): number => Math.min(...this.#lanes.map(waitMsOf))
    this.#timeouts = this.#dispatched
      .pipe(paced({ delayMs: timeoutMs, pauseMs, hasWork: () => !this.isIdle }, scheduler))
      .subscribe(() => this.#expire())
  }

  get isIdle(): boolean {
    return this.#waitingLength === 0
  }

  dispatch(id: string, command: unknown): Promise<unknown> {
    const { scheduler, timeoutMs } = this.context
    return new Promise((resolve, reject) => {
      if (this.#timeouts.closed) throw new EntityError('CLOSED', id, 'the entities of this node are closed')
      const text = this.#textOf(id, command)
      const lane = this.#laneWithRoomFor(id)
      const length = id.length + text.length + overheadLength
      const settle = (result: Result): void => {
        if ('code' in result) reject(new EntityError(result.code, id, result.cause))
        else resolve(result.reply)
        this.#waitingLength -= length
        if (this.isIdle) this.#becameIdle.next()
      }
      this.#waitingLength += length
      this.#dispatched.next()
      lane.add({ id, text, deadlineMs: scheduler.now() + timeoutMs, settle, mayHaveRun: false })
    })
  }

  close(): void {
    this.#timeouts.unsubscribe()
    const failureOf = ({ mayHaveRun }: Command): Failure =>
      mayHaveRun
        ? unknownOutcome('this node has closed')
        : { code: 'CLOSED', cause: 'this node has closed before it could send it' }
    for (const lane of this.#lanes) lane.expire(Infinity, failureOf)
  }

  #textOf(id: string, command: unknown): string {
    try {
      if (typeof id !== 'string' || id.length > maxIdLength)
        throw new Error(`an id must be a string of at most ${maxIdLength} characters, not ${show(id)}`)
      return textOf({ command: this.context.codec.encode(command) })
    } catch (cause) {
      throw new EntityError('INVALID_COMMAND', id, reasonOf(cause))
    }
  }

  /** Throws if the command would only lengthen a backlog. An early refusal lets the backlog end soon after its cause. */
  #laneWithRoomFor(id: string): Lane {
    const { reports } = this.context
    const lane = this.#lanes[shardOf(id)] as Lane
    if (lane.hasRoom && this.#waitingLength < maxWaitingLength) return lane
    reports.warn(
      'entities-backlog',
      'this node refuses commands, because they come faster than their owners confirm them',
    )
    throw new EntityError(backlog.code, id, backlog.cause)
  }

  #expire(): void {
    const { scheduler, timeoutMs } = this.context
    const failureOf = ({ mayHaveRun }: Command): Failure =>
      mayHaveRun
        ? unknownOutcome(`no confirmation came within ${timeoutMs} ms`)
        : { code: 'UNAVAILABLE', cause: `${this.#whyUnavailable()}; it was not applied` }
    for (const lane of this.#lanes) lane.expire(scheduler.now(), failureOf)
  }

  #whyUnavailable(): string {
    const { placement, role, timeoutMs } = this.context
    return role !== undefined && placement.candidates.length === 0
      ? `no process with the role ${show(role)} has these entities`
      : `no owner has taken it within ${timeoutMs} ms`
  }
}

const unknownOutcome = (reason: string): Failure => ({
  code: 'OUTCOME_UNKNOWN',
  cause: `${reason}; it may have been applied, or may still be`,
})
