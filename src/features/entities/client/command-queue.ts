import { Subscription } from 'rxjs'
import type { EntitiesContext } from '../context.js'
import type { FailureDetails, Result } from '../runtime/commands.js'
import { fullBatchLength } from '../cluster/rpcs.js'
import { nameOf, type Process } from '../cluster/process.js'
import type { PendingCommand } from './command-request.js'
import { type BatchNumbers, type BatchResponse, EntityRoute, type OpenBatch } from './entity-route.js'
import { overloaded } from './failures.js'

const maxBatchCommands = 500
/** Limits the damage of a poison message, a command that crashes each process that runs it. */
const maxGoneOwners = 2
/** The share of the timeout that a command may spend in the queue. The rest is a reserve for a crash or a slower owner. */
const maxBacklogShare = 1 / 3

/**
 * The caller's FIFO queue for one entity. Only one numbered batch is in flight at a time, which keeps the commands in
 * order and lets the owner deduplicate retries.
 */
export class CommandQueue {
  /** The commands without a result, in their order. */
  readonly #commands = new Set<PendingCommand>()
  readonly #route: EntityRoute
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
    id: string,
    private readonly numbers: BatchNumbers,
    private readonly context: EntitiesContext,
    private readonly becameIdle: () => void,
  ) {
    this.#route = new EntityRoute(id, numbers, context)
  }

  /** The backpressure signal: whether the owner can work off the queue well within the timeout. */
  get hasRoom(): boolean {
    return this.#commands.size * this.#msPerCommand <= this.#maxBacklogMs
  }

  get #maxBacklogMs(): number {
    return maxBacklogShare * this.context.timeoutMs
  }

  add(command: PendingCommand): void {
    this.#commands.add(command)
    if (!this.#isInFlight && this.#waitForOwner.closed) this.#sendNext()
  }

  /** Ends a command, unless it has ended before. */
  settle(command: PendingCommand, result: Result): void {
    const isWaiting = this.#commands.delete(command)
    if (!isWaiting) return
    if (this.#commands.size === 0) this.#waitForOwner.unsubscribe()
    command.settle(result)
    this.#notifyIfIdle()
  }

  #sendNext(): void {
    if (this.#commands.size === 0) return
    this.#waitForOwner = this.#route.nextTarget$().subscribe((owner) => this.#send(owner))
  }

  #send(owner: Process): void {
    if (!this.#batchInDoubt?.commands.some((command) => this.#commands.has(command))) this.#batchInDoubt = undefined
    const batch = this.#batchInDoubt ?? this.#nextBatch()
    for (const command of batch.commands) command.mayHaveRun = true
    const sentMs = this.context.scheduler.now()
    this.#isInFlight = true
    this.#route.send(owner, batch, (answer) => this.#handleAnswer(answer, batch, owner, sentMs))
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
    return { number: this.numbers.next(), commands, length, isFull, isInDoubt: false, goneOwners: [] }
  }

  #handleAnswer(answer: BatchResponse, batch: OpenBatch, owner: Process, sentMs: number): void {
    this.#isInFlight = false
    this.#notifyIfIdle()
    if (answer.kind === 'done') {
      this.#handleResults(answer.response, batch, sentMs)
      if (!this.hasRoom) this.#shedExcess()
      return this.#sendNext()
    }
    // A refusal proves that the batch has not run, unless an earlier attempt is in doubt.
    batch.isInDoubt ||= answer.kind !== 'refused'
    if (batch.isInDoubt) this.#batchInDoubt = batch
    else for (const command of batch.commands) command.mayHaveRun = false
    if (answer.kind === 'gone' && !batch.goneOwners.includes(owner)) batch.goneOwners.push(owner)
    if (batch.goneOwners.length === maxGoneOwners) this.#giveUp(batch)
    if (answer.failure !== undefined) this.#failLongWaiting(answer.failure)
    this.#sendNext()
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
