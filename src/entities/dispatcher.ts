import {
  defer,
  exhaustMap,
  first,
  interval,
  type Observable,
  of,
  repeat,
  Subject,
  type Subscription,
  takeWhile,
  timer,
} from 'rxjs'
import { reasonOf, show } from '../lib/show.js'
import { bundled } from './bundles.js'
import type { EntitiesContext } from './context.js'
import { EntityError } from './entity-error.js'
import { type Batch, nameOf, type Result, shardCount, shardOf, textOf } from './protocol.js'

interface Command {
  readonly id: string
  readonly text: string
  readonly deadlineMs: number
  /** `undefined` once the caller has its answer. */
  promise: { readonly resolve: (reply: unknown) => void; readonly reject: (error: Error) => void } | undefined
}

/** The commands of this node for one shard. */
interface Lane {
  readonly shard: number
  waiting: Command[]
  sent: Command[]
  batches: number
  sending: Subscription | undefined
}

const [maxBatchCommands, maxBatchLength] = [1000, 1024 * 1024]
const [firstRetryMs, maxRetryMs] = [4, 100]
/** The precision of the timeouts. One timer for all commands costs less than one for each. */
const tickMs = 50

/** The calling side. It has one numbered batch in flight for each shard, so the owner can recognize a repetition. */
export class Dispatcher {
  readonly #lanes = Array.from({ length: shardCount }, (_, shard): Lane => ({
    shard,
    waiting: [],
    sent: [],
    batches: 0,
    sending: undefined,
  }))
  readonly #dispatched = new Subject<void>()
  readonly #ticks: Subscription
  readonly #run$: (holders: string, batch: Batch, length: number) => Observable<string | null>

  /** The number of the commands without an answer. */
  running = 0

  /** @param idle Is called when the last running command has its answer. */
  constructor(
    private readonly context: EntitiesContext,
    private readonly idle: () => void,
  ) {
    const { messages, scheduler } = context
    // Only shards with the same backup share a request, so a backup that hangs delays no others.
    this.#run$ = bundled(
      (holders, batches) => messages.request(nameOf(holders.split('\n')[0] ?? ''), 'run', batches),
      null,
      scheduler,
    )
    const ticks$ = interval(tickMs, scheduler).pipe(takeWhile(() => this.running > 0))
    this.#ticks = this.#dispatched.pipe(exhaustMap(() => ticks$)).subscribe(() => this.#expire(scheduler.now()))
  }

  dispatch(id: string, command: unknown): Promise<unknown> {
    const { scheduler, timeoutMs } = this.context
    return new Promise((resolve, reject) => {
      if (this.#ticks.closed) throw new EntityError('CLOSED', id, 'the entities of this node are closed')
      const text = this.#textOf(id, command)
      const lane = this.#lanes[shardOf(id)] as Lane
      lane.waiting.push({ id, text, deadlineMs: scheduler.now() + timeoutMs, promise: { resolve, reject } })
      if (this.running++ === 0) this.#dispatched.next()
      if (lane.sent.length === 0) this.#send(lane)
    })
  }

  close(): void {
    this.#ticks.unsubscribe()
    this.#expire(Infinity)
  }

  #textOf(id: string, command: unknown): string {
    try {
      if (typeof id !== 'string' || id.length > 1000)
        throw new Error(`an id must be a string of at most 1000 characters, not ${show(id)}`)
      return textOf({ command: this.context.codec.encode(command) })
    } catch (cause) {
      throw new EntityError('INVALID_COMMAND', id, reasonOf(cause))
    }
  }

  #send(lane: Lane): void {
    const { placement, scheduler } = this.context
    const { shard, waiting } = lane
    let [count, length] = [0, 0]
    while (count < Math.min(waiting.length, maxBatchCommands) && length < maxBatchLength)
      length += (waiting[count++] as Command).text.length
    const sent = (lane.sent = waiting.splice(0, count))
    if (count === 0) return
    const [number, commands] = [++lane.batches, sent.map(({ id, text }) => [id, text] as const)]
    let attempts = 0
    const attempt$ = defer(() => {
      const holders = placement.holdersOf(shard)
      if (holders.length === 0) return of(null)
      // A repetition travels alone, in case the response to its bundle was too large.
      return this.#run$(
        holders.join('\n'),
        { shard, caller: placement.self, number, commands },
        attempts++ === 0 ? length : Infinity,
      )
    })
    const pause$ = (count: number): Observable<unknown> => timer(Math.min(maxRetryMs, firstRetryMs * count), scheduler)
    lane.sending = attempt$
      .pipe(
        repeat({ delay: pause$ }),
        first((text) => text !== null),
      )
      .subscribe((text) => {
        const results = JSON.parse(text) as readonly Result[]
        const deferred = sent.filter((command, i) => !this.#settle(command, results[i] ?? null))
        if (deferred.length > 0) lane.waiting = [...deferred, ...lane.waiting]
        this.#send(lane)
      })
  }

  /** Returns whether the command has its answer. */
  #settle(command: Command, result: Result): boolean {
    const { promise, id } = command
    if (promise === undefined || result === null) return promise === undefined
    command.promise = undefined
    if ('code' in result) promise.reject(new EntityError(result.code, id, result.cause))
    else promise.resolve(result.reply)
    if (--this.running === 0) this.idle()
    return true
  }

  #expire(nowMs: number): void {
    const cause =
      nowMs === Infinity ? 'this node has closed' : `no confirmation came within ${this.context.timeoutMs} ms`
    const unknown = { code: 'OUTCOME_UNKNOWN', cause: `${cause}; it may have been applied, or may still be` } as const
    const hasEnded = (command: Command): boolean => this.#settle(command, command.deadlineMs <= nowMs ? unknown : null)
    for (const lane of this.#lanes) {
      if ((lane.waiting[0]?.deadlineMs ?? Infinity) <= nowMs)
        lane.waiting = lane.waiting.filter((command) => !hasEnded(command))
      if (lane.sent.length === 0 || !lane.sent.every(hasEnded)) continue
      lane.sending?.unsubscribe()
      this.#send(lane)
    }
  }
}
