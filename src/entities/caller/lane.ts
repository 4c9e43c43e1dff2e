import { EMPTY, map, type Observable, retry, Subscription, switchMap, take, throwIfEmpty, timer } from 'rxjs'
import type { EntitiesContext } from '../context.js'
import type { AnswerTo } from '../protocol/bundles.js'
import { type Failure, fullLength, type Result, type Steps } from '../protocol/steps.js'
import { backupIn, nameOf, ownerIn, type Process } from '../protocol/teams.js'

/** A call of `dispatch` that has no result yet. */
export interface Command {
  readonly id: string
  readonly text: string
  /** By the scheduler. */
  readonly deadlineMs: number
  /** Is called once. */
  readonly settle: (result: Result) => void
  /** Whether an owner may have applied it, or still may. */
  mayHaveRun: boolean
}

/** A batch on the caller's side. */
interface OpenBatch {
  readonly number: number
  readonly commands: readonly Command[]
  /** The characters of its commands. */
  readonly length: number
  /** Whether it had no room for all waiting commands. */
  readonly isFull: boolean
  /** The owners that have ended or vanished while they had it. */
  readonly goneOwners: Set<Process>
}

export const backlog: Failure = { code: 'BACKLOG', cause: 'too many commands wait before it; it was not applied' }

const maxBatchCommands = 500
/** A command may crash the process that runs it, and must not go on to crash all others. */
const maxGoneOwners = 2
/** No command waits behind others for more than this share of the timeout. The rest is for a move, or a slower owner. */
const maxBacklogShare = 1 / 3
const firstRetryMs = 4
const maxRetryMs = 512

/**
 * The commands of this process for one shard. One numbered batch is in flight at a time, so the owner can recognize a repetition.
 *
 * A lane is idle, has a batch in flight, or waits until the owner says that it serves. It never sends commands to try its luck.
 */
export class Lane {
  /** The commands without a result, in their order. */
  readonly #commands = new Set<Command>()
  #lastNumber = 0
  #isInFlight = false
  #waitForOwner = Subscription.EMPTY
  /** A batch that an owner may have applied. Only its repetition can bring the results. */
  #doubtful: OpenBatch | undefined
  /** The time for each command in the last batch. It is 0 if that batch has left no backlog. */
  #lastMsPerCommand = 0
  /** The pace at which the owner works off a backlog: the faster of the last two batches, so that a single pause does not count. */
  #msPerCommand = 0

  constructor(
    private readonly shard: number,
    private readonly context: EntitiesContext,
  ) {}

  get oldest(): Command | undefined {
    return this.#commands.values().next().value
  }

  /** Whether a further command would be confirmed in time. */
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

  /** Ends the commands whose deadline is at or before a time. */
  expire(untilMs: number, resultFor: (command: Command) => Result): void {
    for (const command of this.#commands) {
      if (command.deadlineMs > untilMs) break
      this.#settle(command, resultFor(command))
    }
    if (this.#commands.size === 0) this.#waitForOwner.unsubscribe()
  }

  #sendToOwner(): void {
    const owner = ownerIn(this.context.placement.teamOf(this.shard))
    if (owner === undefined) this.#sendWhenServed()
    else this.#send(owner)
  }

  #sendWhenServed(): void {
    if (this.#commands.size === 0) return
    this.#waitForOwner = this.#servingOwner$().subscribe((owner) => this.#send(owner))
  }

  /** Emits the owner as soon as it serves the shard. */
  #servingOwner$(): Observable<Process> {
    const { shard } = this
    const { placement, messages, scheduler } = this.context
    const pause$ = (_: unknown, failures: number) =>
      timer(Math.min(maxRetryMs, firstRetryMs * 2 ** failures), scheduler)
    const whenServing$ = (owner: Process): Observable<Process> =>
      messages.stream$(nameOf(owner), 'serving', { to: owner, shard }).pipe(
        throwIfEmpty(),
        retry({ delay: pause$ }),
        map(() => owner),
      )
    return placement.ownerOf$(shard).pipe(
      switchMap((owner) => (owner === undefined ? EMPTY : whenServing$(owner))),
      take(1),
    )
  }

  #send(owner: Process): void {
    if (this.#commands.size === 0) return
    const { shard } = this
    const { placement, bundles, scheduler } = this.context
    if (!this.#doubtful?.commands.some((command) => this.#commands.has(command))) this.#doubtful = undefined
    const batch = this.#doubtful ?? this.#nextBatch()
    for (const command of batch.commands) command.mayHaveRun = true
    const commands = batch.commands.map(({ id, text }) => ({ id, text }))
    const step = { shard, caller: placement.self, number: batch.number, commands }
    const sentMs = scheduler.now()
    // Only shards with the same backup share a request, so a backup that hangs delays no others.
    const packing = { length: batch.length, group: backupIn(placement.teamOf(shard)) }
    this.#isInFlight = true
    bundles.ask(owner, 'run', step, (answer) => this.#takeAnswer(answer, batch, owner, sentMs), packing)
  }

  #nextBatch(): OpenBatch {
    const commands: Command[] = []
    let length = 0
    for (const command of this.#commands) {
      commands.push(command)
      length += command.id.length + command.text.length
      if (commands.length === maxBatchCommands || length >= fullLength) break
    }
    this.#lastNumber += 1
    const isFull = commands.length < this.#commands.size
    return { number: this.#lastNumber, commands, length, isFull, goneOwners: new Set() }
  }

  #takeAnswer(answer: AnswerTo<'run'>, batch: OpenBatch, owner: Process, sentMs: number): void {
    this.#isInFlight = false
    if (answer.kind === 'done') {
      this.#takeResults(answer.response, batch, sentMs)
      if (!this.hasRoom) this.#refuseExcess()
      return this.#sendToOwner()
    }
    if (answer.kind !== 'refused') this.#doubtful = batch
    // A refusal proves that the batch has not run, unless an earlier attempt is in doubt.
    if (this.#doubtful === undefined) for (const command of batch.commands) command.mayHaveRun = false
    if (answer.kind === 'gone') batch.goneOwners.add(owner)
    if (batch.goneOwners.size === maxGoneOwners) this.#giveUp(batch)
    this.#sendWhenServed()
  }

  #takeResults(response: Steps['run']['response'], { commands, isFull }: OpenBatch, sentMs: number): void {
    const { reports, scheduler } = this.context
    const results = JSON.parse(response.results) as readonly Result[]
    const hasBacklog = isFull || results.length < commands.length
    this.#doubtful = undefined
    const msPerCommand = hasBacklog ? (scheduler.now() - sentMs) / results.length : 0
    this.#msPerCommand = Math.min(msPerCommand, this.#lastMsPerCommand)
    this.#lastMsPerCommand = msPerCommand
    reports.noteBranch(this.shard, response.branch)
    commands.forEach((command, i) => {
      const result = results[i]
      if (result === undefined) command.mayHaveRun = false
      else this.#settle(command, result)
    })
  }

  /** Refuses the last commands of a backlog that grew before its pace was known. They would only time out, and delay later ones. */
  #refuseExcess(): void {
    const excess = [...this.#commands].slice(Math.ceil(this.#maxBacklogMs / this.#msPerCommand))
    for (const command of excess) this.#settle(command, backlog)
  }

  #giveUp({ commands, goneOwners }: OpenBatch): void {
    const names = [...goneOwners].map(nameOf).join(' and ')
    const cause = `${names} have each failed while they had it, so it is not tried again; it may have been applied`
    for (const command of commands) this.#settle(command, { code: 'OUTCOME_UNKNOWN', cause })
  }

  #settle(command: Command, result: Result): void {
    const isWaiting = this.#commands.delete(command)
    if (isWaiting) command.settle(result)
  }
}
