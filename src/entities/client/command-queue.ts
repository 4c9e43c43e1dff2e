import { type Observable, Subscription } from 'rxjs'
import type { EntitiesContext } from '../context.js'
import type { FailureDetails, Result } from '../runtime/commands.js'
import { type Answer, fullBatchLength } from '../cluster/rpcs.js'
import { nameOf, type Process } from '../cluster/replica-set.js'
import { overloaded } from './failures.js'

/** A call of `dispatch` that has no result yet. */
export interface PendingCommand {
  /** Its encoded `CommandCall`. */
  readonly json: string
  /** The time of the call, by the scheduler. */
  readonly startMs: number
  readonly timeoutMs: number
  /** Is called once. */
  readonly settle: (result: Result) => void
  /** Whether an owner may have applied it, or still may. */
  mayHaveRun: boolean
}

/** A batch that the client has sent, and whose results it still needs. */
export interface OpenBatch {
  readonly number: number
  readonly commands: readonly PendingCommand[]
  /** The total length of its commands, in characters. */
  readonly length: number
  /** Whether it had no room for all waiting commands. */
  readonly isFull: boolean
  /** Whether an earlier attempt may have been applied, or still may be. */
  isInDoubt: boolean
  /** The owners that have crashed or become unreachable during an attempt. */
  readonly goneOwners: Process[]
}

/** `failure` is set if the route knows a lasting cause, such as an outage of the database. */
export type BatchResponse = Answer<string> & { readonly failure?: FailureDetails }

/** Finds the owner for a command queue, and sends batches to it. Each backend has its own route. */
export interface OwnerRoute {
  /** The target of a first attempt. If it is `undefined`, that attempt waits for `servingOwner$` as a retry does. */
  readonly owner: Process | undefined
  /** Emits the target of a retry as soon as the retry can succeed, and completes. */
  servingOwner$(): Observable<Process>
  /** Returns a rising sequence number, by which the owner deduplicates batches. */
  nextNumber(): number
  /** Calls `respond` once, asynchronously. The response is the JSON of a `Result[]`, which may cover only a prefix of the batch. */
  send(owner: Process, batch: OpenBatch, respond: (answer: BatchResponse) => void): void
}

const maxBatchCommands = 500
/** Limits the damage of a poison message, a command that crashes each process that runs it. */
const maxGoneOwners = 2
/** The share of the timeout that a command may spend in the queue. The rest is a reserve for a failover or a slower owner. */
const maxBacklogShare = 1 / 3

/**
 * The client's FIFO queue for one shard, or for one entity with the database backend. Only one numbered batch is in flight at a
 * time, which keeps the commands in order and lets the owner deduplicate retries.
 *
 * After a failed attempt, the queue waits until its route has found a serving owner. A blind retry could leave commands in doubt
 * that are now known not to have run.
 */
export class CommandQueue {
  /** The commands without a result, in their order. */
  readonly #commands = new Set<PendingCommand>()
  #isInFlight = false
  #waitForOwner = Subscription.EMPTY
  /** A batch that an owner may have applied. It must be retried unchanged, so that the owner recognizes a duplicate. */
  #batchInDoubt: OpenBatch | undefined
  /** The time per command in the last batch, or 0 if that batch has left no backlog. */
  #lastMsPerCommand = 0
  /** An estimate of the owner's time per command. It is the lower of the last two measurements, so a single pause does not count. */
  #msPerCommand = 0

  /** @param becameIdle Is called when the command queue has neither a command nor a batch in flight any more. */
  constructor(
    private readonly route: OwnerRoute,
    private readonly context: Pick<EntitiesContext, 'scheduler' | 'timeoutMs'>,
    private readonly becameIdle: () => void = () => undefined,
  ) {}

  /** The backpressure signal: whether the owner can work off the queue well within the timeout. */
  get hasRoom(): boolean {
    return this.#commands.size * this.#msPerCommand <= this.#maxBacklogMs
  }

  get #maxBacklogMs(): number {
    return maxBacklogShare * this.context.timeoutMs
  }

  add(command: PendingCommand): void {
    this.#commands.add(command)
    if (!this.#isInFlight && this.#waitForOwner.closed) this.#sendToOwner()
  }

  /** Ends a command, unless it has ended before. */
  settle(command: PendingCommand, result: Result): void {
    const isWaiting = this.#commands.delete(command)
    if (!isWaiting) return
    if (this.#commands.size === 0) this.#waitForOwner.unsubscribe()
    command.settle(result)
    this.#notifyIfIdle()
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
    if (!this.#batchInDoubt?.commands.some((command) => this.#commands.has(command))) this.#batchInDoubt = undefined
    const batch = this.#batchInDoubt ?? this.#nextBatch()
    for (const command of batch.commands) command.mayHaveRun = true
    const sentMs = this.context.scheduler.now()
    this.#isInFlight = true
    this.route.send(owner, batch, (answer) => this.#handleAnswer(answer, batch, owner, sentMs))
  }

  #nextBatch(): OpenBatch {
    const commands: PendingCommand[] = []
    let length = 0
    for (const command of this.#commands) {
      commands.push(command)
      length += command.json.length
      if (commands.length === maxBatchCommands || length >= fullBatchLength) break
    }
    const isFull = commands.length < this.#commands.size
    return { number: this.route.nextNumber(), commands, length, isFull, isInDoubt: false, goneOwners: [] }
  }

  #handleAnswer(answer: BatchResponse, batch: OpenBatch, owner: Process, sentMs: number): void {
    this.#isInFlight = false
    this.#notifyIfIdle()
    if (answer.kind === 'done') {
      this.#handleResults(JSON.parse(answer.response) as readonly Result[], batch, sentMs)
      if (!this.hasRoom) this.#shedExcess()
      return this.#sendToOwner()
    }
    // A refusal proves that the batch has not run, unless an earlier attempt is in doubt.
    batch.isInDoubt ||= answer.kind !== 'refused'
    if (batch.isInDoubt) this.#batchInDoubt = batch
    else for (const command of batch.commands) command.mayHaveRun = false
    if (answer.kind === 'gone' && !batch.goneOwners.includes(owner)) batch.goneOwners.push(owner)
    if (batch.goneOwners.length === maxGoneOwners) this.#giveUp(batch)
    if (answer.failure !== undefined) this.#failLongWaiting(answer.failure)
    this.#sendWhenServed()
  }

  #handleResults(results: readonly Result[], { commands, isFull }: OpenBatch, sentMs: number): void {
    const hasBacklog = isFull || results.length < commands.length
    this.#batchInDoubt = undefined
    const msPerCommand = hasBacklog ? (this.context.scheduler.now() - sentMs) / results.length : 0
    this.#msPerCommand = Math.min(msPerCommand, this.#lastMsPerCommand)
    this.#lastMsPerCommand = msPerCommand
    commands.forEach((command, i) => {
      const result = results[i]
      if (result === undefined) command.mayHaveRun = false
      else this.settle(command, result)
    })
  }

  /**
   * Cuts a backlog that grew before the owner's speed was known. It first sheds the commands near their timeout, which
   * would probably expire in flight and only delay the others. If the queue is still too long, it sheds the newest ones.
   */
  #shedExcess(): void {
    const nowMs = this.context.scheduler.now()
    for (const command of this.#commands) {
      const remainingMs = command.startMs + command.timeoutMs - nowMs
      if (remainingMs < maxBacklogShare * command.timeoutMs) this.settle(command, overloaded)
    }
    const excess = [...this.#commands].slice(Math.ceil(this.#maxBacklogMs / this.#msPerCommand))
    for (const command of excess) this.settle(command, overloaded)
  }

  /** Fails commands early while they are known not to have run. A timeout during a later attempt would leave their outcome unknown. */
  #failLongWaiting(failure: FailureDetails): void {
    const nowMs = this.context.scheduler.now()
    for (const command of this.#commands) {
      const hasWaitedLong = nowMs - command.startMs >= maxBacklogShare * command.timeoutMs
      if (hasWaitedLong && !command.mayHaveRun) this.settle(command, failure)
    }
  }

  #notifyIfIdle(): void {
    if (this.#commands.size === 0 && !this.#isInFlight) this.becameIdle()
  }

  #giveUp({ commands, goneOwners }: OpenBatch): void {
    const names = goneOwners.map(nameOf).join(' and ')
    const cause = `${names} have each failed while they had it, so it is not tried again; it may have been applied`
    for (const command of commands) this.settle(command, { code: 'OUTCOME_UNKNOWN', cause })
  }
}
