import { Subject, type Subscription } from 'rxjs'
import { paced } from '../../core/lib/operators.js'
import { reasonOf, show } from '../../lib/show.js'
import type { EntitiesContext } from '../context.js'
import { EntityError, Refusal } from '../errors.js'
import type { Backend } from '../backend.js'
import { isInCrowdedHandler } from '../runtime/outbox.js'
import { checkId, encodeCall, errorOf, type Failure, type Result } from '../runtime/commands.js'
import type { Queue } from '../inspection/entity-status.js'
import { nameOf } from '../cluster/replica-set.js'
import type { CommandCounter, CommandResult } from './command-counter.js'
import { closed, unavailable } from './failures.js'
import { backlog, type Command, type CommandQueue } from './command-queue.js'

/** The memory for waiting commands, in characters. */
const maxWaitingLength = 256 * 1024 * 1024
/** What a waiting command takes beside its string. */
const overheadLength = 200

/** A command with what a look-up says about it. */
interface NamedCommand extends Command {
  readonly id: string
  readonly name: string
}

/** The calling side of a process: it checks each command, gives it to its command queue, ends it at its timeout, and counts its result. */
export class Dispatcher {
  /** The commands without a result. All have the same timeout, so this is the order of their deadlines, and one timer is enough. */
  readonly #waiting = new Set<NamedCommand>()
  #waitingLength = 0
  readonly #dispatched = new Subject<void>()
  readonly #becameIdle = new Subject<void>()
  readonly #timeouts: Subscription

  /** Emits when the last waiting command has its result. */
  readonly becameIdle$ = this.#becameIdle.asObservable()

  constructor(
    private readonly backend: Backend,
    private readonly counter: CommandCounter,
    private readonly context: EntitiesContext,
  ) {
    const { scheduler, timeoutMs } = context
    const pauseMs = (): number => {
      const [oldest] = this.#waiting
      return oldest === undefined ? timeoutMs : oldest.deadlineMs - scheduler.now()
    }
    this.#timeouts = this.#dispatched
      .pipe(paced({ delayMs: timeoutMs, pauseMs, hasWork: () => !this.isIdle }, scheduler))
      .subscribe(() => this.#expire())
  }

  get isIdle(): boolean {
    return this.#waiting.size === 0
  }

  dispatch(id: string, name: string, input: unknown): Promise<unknown> {
    const { scheduler, timeoutMs } = this.context
    return new Promise((resolve, reject) => {
      const { json, queue } = this.#admit(id, name, input)
      const startMs = scheduler.now()
      const settle = (result: Result): void => {
        if ('code' in result) reject(commandError(result, id, name))
        else if ('refusal' in result)
          reject(new Refusal(result.refusal.code, result.refusal.message, result.refusal.data))
        else resolve(result.reply)
        this.counter.count(name, codeOf(result), scheduler.now() - startMs)
        this.#remove(command)
      }
      const command: NamedCommand = {
        id,
        name,
        json,
        queue,
        deadlineMs: startMs + timeoutMs,
        settle,
        mayHaveRun: false,
      }
      this.#waiting.add(command)
      this.#waitingLength += json.length + overheadLength
      this.#dispatched.next()
      queue.add(command)
    })
  }

  /** The waiting commands for one entity, for a look-up. */
  queueOf(id: string): Queue | null {
    const { scheduler, timeoutMs, placement } = this.context
    const waiting = [...this.#waiting]
    const own = waiting.filter((command) => command.id === id)
    const [oldest] = own
    if (oldest === undefined) return null
    return {
      caller: nameOf(placement.self),
      count: own.length,
      others: waiting.filter(({ queue }) => queue === oldest.queue).length - own.length,
      oldest: { name: oldest.name, ageMs: Math.round(scheduler.now() + timeoutMs - oldest.deadlineMs) },
    }
  }

  close(): void {
    this.#timeouts.unsubscribe()
    for (const command of this.#waiting)
      command.queue.settle(command, command.mayHaveRun ? unknownOutcome('this node has closed') : closed)
  }

  /** Throws if the command fails before it has to wait. */
  #admit(id: string, name: string, input: unknown): Pick<Command, 'json' | 'queue'> {
    try {
      return { json: this.#encode(id, name, input), queue: this.#queueWithRoomFor(id, name) }
    } catch (error) {
      if (error instanceof EntityError) this.counter.count(name, error.code, 0)
      throw error
    }
  }

  #encode(id: string, name: string, input: unknown): string {
    const { context } = this
    checkId(id, 'a command')
    if (this.#timeouts.closed) throw commandError(closed, id, name)
    const command = context.commands.get(name)
    if (command === undefined) {
      const cause = `there is no such command, only ${[...context.commands.keys()].join(', ')}`
      throw commandError({ code: 'NO_HANDLER', cause }, id, name)
    }
    try {
      return encodeCall({ id, name, mayExceedEventLimit: isInCrowdedHandler(), input: command.codec.encode(input) })
    } catch (cause) {
      throw commandError({ code: 'INVALID_INPUT', cause: reasonOf(cause) }, id, name)
    }
  }

  /** Throws if the command would only lengthen a backlog. An early refusal lets the backlog end soon after its cause. */
  #queueWithRoomFor(id: string, name: string): CommandQueue {
    const queue = this.#waitingLength < maxWaitingLength ? this.backend.commandQueueOf(id) : undefined
    if (queue?.hasRoom === true) return queue
    const detail = 'this node refuses commands, because they come faster than their owners confirm them'
    this.context.reports.warn('entities-backlog', detail)
    throw commandError(backlog, id, name)
  }

  #remove(command: NamedCommand): void {
    this.#waiting.delete(command)
    this.#waitingLength -= command.json.length + overheadLength
    if (this.isIdle) this.#becameIdle.next()
  }

  #expire(): void {
    const { context } = this
    const nowMs = context.scheduler.now()
    const inDoubt = unknownOutcome(`no confirmation came within ${context.timeoutMs} ms`)
    for (const command of this.#waiting) {
      if (command.deadlineMs > nowMs) break
      command.queue.settle(command, command.mayHaveRun ? inDoubt : notApplied(unavailable(context)))
    }
  }
}

const codeOf = (result: Result): CommandResult => {
  if ('code' in result) return result.code
  return 'refusal' in result ? 'REFUSED' : 'OK'
}

const commandError = (failure: Failure, id: string, name: string): Error =>
  errorOf(failure, `the command ${show(name)}`, id)

const notApplied = ({ code, cause }: ReturnType<typeof unavailable>): Failure => ({
  code,
  cause: `${cause}; it was not applied`,
})

const unknownOutcome = (reason: string): Failure => ({
  code: 'OUTCOME_UNKNOWN',
  cause: `${reason}; it may have been applied, or may still be`,
})
