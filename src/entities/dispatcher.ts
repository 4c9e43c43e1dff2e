import {
  distinctUntilChanged,
  EMPTY,
  map,
  type Observable,
  race,
  retry,
  skip,
  Subject,
  type Subscription,
  switchMap,
  timer,
} from 'rxjs'
import { paced } from '../core/lib/operators.js'
import { reasonOf, show } from '../lib/show.js'
import type { EntitiesContext } from './context.js'
import { nameOf, type Result, shardCount, shardOf, textOf } from './protocol.js'
import { EntityError } from './types.js'

interface Command {
  readonly id: string
  readonly text: string
  readonly deadlineMs: number
  readonly resolve: (reply: unknown) => void
  readonly reject: (error: Error) => void
}

/** The commands of this process for one shard. */
interface Lane {
  readonly shard: number
  /** Those without an answer, in their order. */
  readonly commands: Set<Command>
  /** The batch without results, and its number. */
  batch: readonly Command[]
  number: number
  /** The wait before the next attempt. */
  pause?: Subscription
}

const [maxBatchCommands, maxBatchLength, maxIdLength] = [500, 1024 * 1024, 1000]
/** The pause before a batch is repeated doubles with every second attempt. */
const [firstRetryMs, maxRetryMs] = [4, 512]
const rewatchMs = 1000

/** The calling side. It has one numbered batch in flight for each shard, so the owner can recognize a repetition. */
export class Dispatcher {
  readonly #lanes = Array.from({ length: shardCount }, (_, shard): Lane => ({
    shard,
    commands: new Set(),
    batch: [],
    number: 0,
  }))
  readonly #dispatched = new Subject<void>()
  readonly #timeouts: Subscription

  constructor(private readonly context: EntitiesContext) {
    const { scheduler, timeoutMs } = context
    // All commands have the same timeout, so one timer for the oldest is enough.
    const waitMsOf = ({ commands: [oldest] }: Lane): number =>
      oldest ? oldest.deadlineMs - scheduler.now() : timeoutMs
    const pauseMs = (): number => Math.min(...this.#lanes.map(waitMsOf))
    this.#timeouts = this.#dispatched
      .pipe(paced({ delayMs: timeoutMs, pauseMs, hasWork: () => !this.isIdle }, scheduler))
      .subscribe(() => this.#expire(scheduler.now(), `no confirmation came within ${timeoutMs} ms`))
  }

  get isIdle(): boolean {
    return this.#lanes.every(({ commands }) => commands.size === 0)
  }

  dispatch(id: string, command: unknown): Promise<unknown> {
    const { scheduler, timeoutMs } = this.context
    return new Promise((resolve, reject) => {
      if (this.#timeouts.closed) throw new EntityError('CLOSED', id, 'the entities of this node are closed')
      const text = this.#textOf(id, command)
      const lane = this.#lanes[shardOf(id)] as Lane
      lane.commands.add({ id, text, deadlineMs: scheduler.now() + timeoutMs, resolve, reject })
      this.#dispatched.next()
      if (lane.batch.length === 0) this.#send(lane)
    })
  }

  /** Each stream begins with a confirmed read, so a state of the next owner is never older than one of the last. */
  state$(id: string): Observable<unknown> {
    const { placement, messages, scheduler } = this.context
    const watch$ = (owner: string) =>
      messages.stream(nameOf(owner), 'watch', id).pipe(retry({ delay: () => timer(rewatchMs, scheduler) }))
    return placement.teamOf$(shardOf(id)).pipe(
      map(([owner]) => owner),
      distinctUntilChanged(),
      switchMap((owner) => (owner === undefined ? EMPTY : watch$(owner))),
      distinctUntilChanged(),
      map((text): unknown => {
        if (typeof text === 'string') return JSON.parse(text)
        throw new EntityError(text.code, id, text.cause)
      }),
    )
  }

  close(): void {
    this.#timeouts.unsubscribe()
    this.#expire(Infinity, 'this node has closed')
  }

  #textOf(id: string, command: unknown): string {
    try {
      if (typeof id === 'string' && id.length <= maxIdLength)
        return textOf({ command: this.context.codec.encode(command) })
      throw new Error(`an id must be a string of at most ${maxIdLength} characters, not ${show(id)}`)
    } catch (cause) {
      throw new EntityError('INVALID_COMMAND', id, reasonOf(cause))
    }
  }

  /** Repeats the batch of a lane. Once none of its commands waits any more, it sends the next one. */
  #send(lane: Lane, failures = 0): void {
    const { placement, bundles } = this.context
    lane.pause?.unsubscribe()
    if (!lane.batch.some((command) => lane.commands.has(command)))
      [lane.batch, lane.number] = [nextBatch(lane), lane.number + 1]
    const { shard, batch, number } = lane
    if (batch.length === 0) return
    const [owner, backup] = placement.teamOf(shard)
    if (owner === undefined) return this.#pause(lane, failures)
    const step = { shard, caller: placement.self, number, commands: batch.map(({ id, text }) => [id, text] as const) }
    const length = batch.reduce((sum, { text }) => sum + text.length, 0)
    const take = (text: string | null): void => {
      const results = JSON.parse(text ?? '[]') as readonly Result[]
      if (text !== null) lane.batch = []
      results.forEach((result, i) => result && settle(lane, batch[i] as Command, result))
      if (results.some(Boolean)) this.#send(lane)
      // A command that waits for its entity to load must not slow down those behind it.
      else this.#pause(lane, text !== null && lane.commands.size > batch.length ? 0 : failures)
    }
    // Only shards with the same backup share a request, so a backup that hangs delays no others.
    bundles.ask(owner, 'run', step, take, length, backup)
  }

  /** The pauses of all lanes end together, so that their repetitions share requests. A new team ends the pause early. */
  #pause(lane: Lane, failures: number): void {
    const { placement, scheduler } = this.context
    const pauseMs = Math.min(maxRetryMs, firstRetryMs * 2 ** Math.floor(failures / 2))
    const paused$ = timer(pauseMs - (scheduler.now() % pauseMs), scheduler).pipe(map(() => failures + 1))
    const moved$ = placement.teamOf$(lane.shard).pipe(
      skip(1),
      map(() => 0),
    )
    lane.pause = race(paused$, moved$).subscribe((next) => this.#send(lane, next))
  }

  #expire(untilMs: number, reason: string): void {
    const unknown = { code: 'OUTCOME_UNKNOWN', cause: `${reason}; it may have been applied, or may still be` } as const
    for (const lane of this.#lanes) {
      for (const command of lane.commands) {
        if (command.deadlineMs > untilMs) break
        settle(lane, command, unknown)
      }
    }
  }
}

const nextBatch = ({ commands }: Lane): Command[] => {
  const batch: Command[] = []
  let length = 0
  for (const command of commands)
    if (batch.push(command) === maxBatchCommands || (length += command.text.length) >= maxBatchLength) break
  return batch
}

const settle = (lane: Lane, command: Command, result: NonNullable<Result>): void => {
  lane.commands.delete(command)
  if ('code' in result) command.reject(new EntityError(result.code, command.id, result.cause))
  else command.resolve(result.reply)
}
