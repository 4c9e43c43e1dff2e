import { type Observable, Subscription } from 'rxjs'
import type { EntitiesContext } from '../context.js'
import type { Failure, Result } from '../runtime/commands.js'
import { type Answer, fullLength } from '../cluster/rpcs.js'
import { nameOf, type Process } from '../cluster/replica-set.js'

/** A call of `dispatch` that has no result yet. */
export interface Command {
  /** Its encoded `Call`. */
  readonly json: string
  readonly queue: CommandQueue
  /** By the scheduler. */
  readonly deadlineMs: number
  /** Is called once. */
  readonly settle: (result: Result) => void
  /** Whether an owner may have applied it, or still may. */
  mayHaveRun: boolean
}

/** A batch on the caller's side. */
export interface OpenBatch {
  readonly number: number
  readonly commands: readonly Command[]
  /** The characters of its commands. */
  readonly length: number
  /** Whether it had no room for all waiting commands. */
  readonly isFull: boolean
  /** Whether an earlier attempt may have been applied, or still may be. */
  isInDoubt: boolean
  /** The owners that have ended or vanished while they had it. */
  readonly goneOwners: Set<Process>
}

/** With `failure`, the route knows why an attempt has failed. */
export type BatchResponse = Answer<string> & { readonly failure?: Failure }

/** Where the batches of a command queue go. */
export interface Route {
  /** The process for a first attempt. Without one, that attempt waits for `servingOwner$`, too. */
  readonly owner: Process | undefined
  /** Emits the process for a further attempt, once that attempt can succeed, and completes. */
  servingOwner$(): Observable<Process>
  /** The number of a new batch. It is higher than all before. */
  nextNumber(): number
  /** Responds once, and not before it has returned. The response is the JSON of a `Result[]` for the first commands of the batch. */
  send(owner: Process, batch: OpenBatch, respond: (answer: BatchResponse) => void): void
}

export const backlog: Failure = { code: 'OVERLOADED', cause: 'too many commands wait before it; it was not applied' }

const maxBatchCommands = 500
/** A command may crash the process that runs it, and must not go on to crash all others. */
const maxGoneOwners = 2
/** No command waits behind others for more than this share of the timeout. The rest is for a move, or a slower owner. */
const maxBacklogShare = 1 / 3

/**
 * The commands of this process for one shard, or with a store for one entity. One numbered batch is in flight at a time, so the owner
 * can recognize a repetition.
 *
 * A command queue is idle, has a batch in flight, or waits until its route names an owner that serves. It never sends commands to try its luck.
 */
export class CommandQueue {
  /** The commands without a result, in their order. */
  readonly #commands = new Set<Command>()
  #isInFlight = false
  #waitForOwner = Subscription.EMPTY
  /** A batch that an owner may have applied. Only its repetition can bring the results. */
  #doubtful: OpenBatch | undefined
  /** The time for each command in the last batch. It is 0 if that batch has left no backlog. */
  #lastMsPerCommand = 0
  /** The pace at which the owner works off a backlog: the faster of the last two batches, so that a single pause does not count. */
  #msPerCommand = 0

  /** @param becameIdle Is called when the command queue has neither a command nor a batch in flight any more. */
  constructor(
    private readonly route: Route,
    private readonly context: Pick<EntitiesContext, 'scheduler' | 'timeoutMs'>,
    private readonly becameIdle: () => void = () => undefined,
  ) {}

  /** Whether a further command would be committed in time. */
  get hasRoom(): boolean {
    return this.#commands.size * this.#msPerCommand <= this.#maxBacklogMs
  }

  get #maxBacklogMs(): number {
    return maxBacklogShare * this.context.timeoutMs
  }

  add(command: Command): void {
    this.#commands.add(command)
    if (!this.#isInFlight && this.#waitForOwner.closed) this.#sendToOwner()
  }

  /** Ends a command, unless it has ended before. */
  settle(command: Command, result: Result): void {
    const isWaiting = this.#commands.delete(command)
    if (!isWaiting) return
    if (this.#commands.size === 0) this.#waitForOwner.unsubscribe()
    command.settle(result)
    this.#noteIfIdle()
  }

  #sendToOwner(): void {
    if (this.#commands.size === 0) return
    const { owner } = this.route
    if (owner === undefined) this.#sendWhenServed()
    else this.#send(owner)
  }

  #sendWhenServed(): void {
    if (this.#commands.size === 0) return
    this.#waitForOwner = this.route.servingOwner$().subscribe((owner) => this.#send(owner))
  }

  #send(owner: Process): void {
    if (!this.#doubtful?.commands.some((command) => this.#commands.has(command))) this.#doubtful = undefined
    const batch = this.#doubtful ?? this.#nextBatch()
    for (const command of batch.commands) command.mayHaveRun = true
    const sentMs = this.context.scheduler.now()
    this.#isInFlight = true
    this.route.send(owner, batch, (answer) => this.#takeAnswer(answer, batch, owner, sentMs))
  }

  #nextBatch(): OpenBatch {
    const commands: Command[] = []
    let length = 0
    for (const command of this.#commands) {
      commands.push(command)
      length += command.json.length
      if (commands.length === maxBatchCommands || length >= fullLength) break
    }
    const isFull = commands.length < this.#commands.size
    return { number: this.route.nextNumber(), commands, length, isFull, isInDoubt: false, goneOwners: new Set() }
  }

  #takeAnswer(answer: BatchResponse, batch: OpenBatch, owner: Process, sentMs: number): void {
    this.#isInFlight = false
    this.#noteIfIdle()
    if (answer.kind === 'done') {
      this.#takeResults(JSON.parse(answer.response) as readonly Result[], batch, sentMs)
      if (!this.hasRoom) this.#refuseExcess()
      return this.#sendToOwner()
    }
    // A refusal proves that the batch has not run, unless an earlier attempt is in doubt.
    batch.isInDoubt ||= answer.kind !== 'refused'
    if (batch.isInDoubt) this.#doubtful = batch
    else for (const command of batch.commands) command.mayHaveRun = false
    if (answer.kind === 'gone') batch.goneOwners.add(owner)
    if (batch.goneOwners.size === maxGoneOwners) this.#giveUp(batch)
    if (answer.failure !== undefined) this.#failLongWaiting(answer.failure)
    this.#sendWhenServed()
  }

  #takeResults(results: readonly Result[], { commands, isFull }: OpenBatch, sentMs: number): void {
    const hasBacklog = isFull || results.length < commands.length
    this.#doubtful = undefined
    const msPerCommand = hasBacklog ? (this.context.scheduler.now() - sentMs) / results.length : 0
    this.#msPerCommand = Math.min(msPerCommand, this.#lastMsPerCommand)
    this.#lastMsPerCommand = msPerCommand
    commands.forEach((command, i) => {
      const result = results[i]
      if (result === undefined) command.mayHaveRun = false
      else this.settle(command, result)
    })
  }

  /** Refuses the last commands of a backlog that grew before its pace was known. They would only time out, and delay later ones. */
  #refuseExcess(): void {
    const excess = [...this.#commands].slice(Math.ceil(this.#maxBacklogMs / this.#msPerCommand))
    for (const command of excess) this.settle(command, backlog)
  }

  /** A command that went on trying would probably time out during an attempt, and then nobody could tell that it was not applied. */
  #failLongWaiting(failure: Failure): void {
    const { scheduler, timeoutMs } = this.context
    const lastDeadlineMs = scheduler.now() + timeoutMs - this.#maxBacklogMs
    for (const command of this.#commands) {
      if (command.deadlineMs > lastDeadlineMs) break
      if (!command.mayHaveRun) this.settle(command, failure)
    }
  }

  #noteIfIdle(): void {
    if (this.#commands.size === 0 && !this.#isInFlight) this.becameIdle()
  }

  #giveUp({ commands, goneOwners }: OpenBatch): void {
    const names = [...goneOwners].map(nameOf).join(' and ')
    const cause = `${names} have each failed while they had it, so it is not tried again; it may have been applied`
    for (const command of commands) this.settle(command, { code: 'OUTCOME_UNKNOWN', cause })
  }
}
