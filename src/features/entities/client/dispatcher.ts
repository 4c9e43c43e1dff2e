import { fromEvent, Observable, observeOn, share, Subject, type Subscription } from 'rxjs'
import { Deadlines } from '../../common/deadlines.js'
import { memoizeByIdentity } from '../../common/memoize.js'
import type { EntitiesContext } from '../context.js'
import { EntityError, Refusal } from '../errors.js'
import type { FailureDetails, Result } from '../runtime/commands.js'
import type { Database } from '../rows/database.js'
import type { DispatchOptions } from '../types.js'
import type { CommandCounter, CommandResult } from './command-counter.js'
import { CommandQueue } from './command-queue.js'
import { BatchNumbers } from './entity-route.js'
import {
  commandError,
  type CommandRequest,
  encodeRequest,
  type CommandOrigin,
  type PendingCommand,
} from './command-request.js'
import { aborted, closed, type LocalFailure, overloaded, timedOut } from './failures.js'
import { encodeSystemCall, type SystemCommand, systemCommandName } from '../runtime/system-commands.js'

/** The memory limit for the pending commands of one entity type, in characters. */
const defaultMaxPendingLength = 256 * 1024 * 1024
/** An estimate of the memory that a pending command needs in addition to its JSON. */
const overheadLength = 200

interface DispatchedCommand extends PendingCommand, Pick<CommandRequest, 'id' | 'name'> {
  readonly queue: CommandQueue
}

/** The client side of `dispatch`. It puts each command into its queue, applies backpressure, timeouts and aborts, and counts the results. */
export class Dispatcher {
  /** By entity id. A queue exists only while it has commands. */
  readonly #queues = new Map<string, CommandQueue>()
  readonly #numbers: BatchNumbers
  /** The commands without a result, each with the subscription to its signal. */
  readonly #pending = new Map<DispatchedCommand, Subscription | undefined>()
  readonly #timeouts: Deadlines<DispatchedCommand>
  #pendingLength = 0
  #isClosed = false
  readonly #becameIdle = new Subject<void>()

  /** Emits when the last pending command has its result. */
  readonly becameIdle$ = this.#becameIdle.asObservable()

  constructor(
    database: Database,
    private readonly counter: CommandCounter,
    private readonly context: EntitiesContext,
    private readonly maxPendingLength = defaultMaxPendingLength,
  ) {
    this.#numbers = new BatchNumbers(context.clock)
    this.#timeouts = new Deadlines(context.scheduler, (command) =>
      abandon(command, timedOut(command.timeoutMs, database.client.setUpFailure, context)),
    )
  }

  get isIdle(): boolean {
    return this.#pending.size === 0
  }

  dispatch(
    id: string,
    name: string,
    input: unknown,
    options?: DispatchOptions,
    origin: CommandOrigin = 'application',
  ): Promise<unknown> {
    const { tracing, type } = this.context
    const request = { id, name, input, options, origin }
    if (tracing === undefined) return this.#submit(request)
    return tracing.command({ type, id, name }, (traceparent) => this.#submit({ ...request, traceparent }))
  }

  /** Sends a command of the library. It is not counted, and its senders apply their own backpressure. */
  send$(id: string, systemCommand: SystemCommand): Observable<unknown> {
    return new Observable((subscriber) => {
      const { scheduler, timeoutMs } = this.context
      const name = systemCommandName
      const fail = (failure: FailureDetails): void =>
        subscriber.error(commandError(failure, { id, name, options: undefined }))
      if (this.#isClosed) return fail(closed)
      const settle = (result: Result): void => {
        this.#remove(command)
        if ('code' in result) return fail(result)
        subscriber.next('reply' in result ? result.reply : undefined)
        subscriber.complete()
      }
      const json = encodeSystemCall(id, systemCommand)
      const queue = this.#queueOf(id)
      const command = { id, name, json, queue, startMs: scheduler.now(), timeoutMs, settle, mayHaveRun: false }
      this.#add(command, undefined)
      // A subscriber may send the next command, which must not re-enter a queue that is handing out results.
    }).pipe(observeOn(this.context.scheduler))
  }

  close(): void {
    this.#isClosed = true
    for (const command of this.pendingCommands()) abandon(command, closed)
  }

  pendingCommands(): DispatchedCommand[] {
    return [...this.#pending.keys()]
  }

  #submit(request: CommandRequest): Promise<unknown> {
    const { id, name, options } = request
    const { scheduler } = this.context
    return new Promise((resolve, reject) => {
      const { json, queue } = this.#admit(request)
      const startMs = scheduler.now()
      const timeoutMs = options?.timeoutMs ?? this.context.timeoutMs
      const settle = (result: Result): void => {
        if ('code' in result) reject(commandError(result, { id, name, options }))
        else if ('refusal' in result)
          reject(new Refusal(result.refusal.code, result.refusal.message, result.refusal.data))
        else resolve(result.reply)
        this.counter.count(name, codeOf(result), scheduler.now() - startMs)
        this.#remove(command)
      }
      const command: DispatchedCommand = { id, name, json, queue, startMs, timeoutMs, settle, mayHaveRun: false }
      this.#add(command, options?.signal)
    })
  }

  /** Throws an `EntityError` if the command must not be queued. */
  #admit(request: CommandRequest): Pick<DispatchedCommand, 'json' | 'queue'> {
    try {
      const json = encodeRequest(request, this.context)
      if (this.#isClosed) throw commandError(closed, request)
      if (request.options?.signal?.aborted === true) throw commandError(aborted, request)
      return { json, queue: this.#queueWithRoomFor(request) }
    } catch (error) {
      if (error instanceof EntityError) this.counter.count(request.name, error.code, 0)
      throw error
    }
  }

  /** Throws under overload. Shedding load early lets the queues recover soon after the overload ends. */
  #queueWithRoomFor(request: CommandRequest): CommandQueue {
    const queue = this.#pendingLength < this.maxPendingLength ? this.#queueOf(request.id) : undefined
    if (queue?.hasRoom === true) return queue
    const detail = 'this node refuses commands, because they come faster than their owners commit them'
    this.context.reports.warn('entities-backlog', detail)
    throw commandError(overloaded, request)
  }

  #queueOf(id: string): CommandQueue {
    const queue =
      this.#queues.get(id) ?? new CommandQueue(id, this.#numbers, this.context, () => this.#queues.delete(id))
    this.#queues.set(id, queue)
    return queue
  }

  #add(command: DispatchedCommand, signal: AbortSignal | undefined): void {
    const abort = signal && abortOf$(signal).subscribe(() => abandon(command, aborted))
    this.#pending.set(command, abort)
    this.#timeouts.add(command, command.timeoutMs)
    this.#pendingLength += command.json.length + overheadLength
    command.queue.add(command)
  }

  #remove(command: DispatchedCommand): void {
    this.#pending.get(command)?.unsubscribe()
    this.#pending.delete(command)
    this.#timeouts.cancel(command, command.timeoutMs)
    this.#pendingLength -= command.json.length + overheadLength
    if (this.isIdle) this.#becameIdle.next()
  }
}

/** Stops waiting for a command. A command that may have reached an owner cannot be recalled, so its outcome is unknown. */
const abandon = (command: DispatchedCommand, { code, cause }: LocalFailure): void =>
  command.queue.settle(
    command,
    command.mayHaveRun
      ? { code: 'OUTCOME_UNKNOWN', cause: `${cause}; it may have been applied, or may still be` }
      : { code, cause: `${cause}; it was not applied` },
  )

/** Commands with the same signal share one listener, because Node warns of a leak at the eleventh. */
const abortOf$ = memoizeByIdentity((signal: AbortSignal) => fromEvent(signal, 'abort').pipe(share()))

const codeOf = (result: Result): CommandResult => {
  if ('code' in result) return result.code
  return 'refusal' in result ? 'REFUSED' : 'OK'
}
