import { Subject, type Subscription } from 'rxjs'
import { paced } from '../../core/lib/operators.js'
import { reasonOf, show } from '../../lib/show.js'
import type { EntitiesContext } from '../context.js'
import { Refusal } from '../errors.js'
import type { Form } from '../form.js'
import { isInCrowdedHandler } from '../life/outbox.js'
import { checkId, encodeCall, errorOf, type Failure, type Result } from '../protocol/commands.js'
import { closed, unavailable } from './failures.js'
import { backlog, type Command, type Lane } from './lane.js'

/** The memory for waiting commands, in characters. */
const maxWaitingLength = 256 * 1024 * 1024
/** What a waiting command takes beside its text. */
const overheadLength = 200

/** The calling side of a process: it checks each command, gives it to its lane, and ends it at its timeout. */
export class Dispatcher {
  /** The commands without a result. All have the same timeout, so this is the order of their deadlines, and one timer is enough. */
  readonly #waiting = new Set<Command>()
  #waitingLength = 0
  readonly #dispatched = new Subject<void>()
  readonly #becameIdle = new Subject<void>()
  readonly #timeouts: Subscription

  /** Emits when the last waiting command has its result. */
  readonly becameIdle$ = this.#becameIdle.asObservable()

  constructor(
    private readonly form: Form,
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
      const text = this.#encode(id, name, input)
      const lane = this.#laneWithRoomFor(id, name)
      const settle = (result: Result): void => {
        if ('code' in result) reject(commandError(result, id, name))
        else if ('refusal' in result)
          reject(new Refusal(result.refusal.code, result.refusal.message, result.refusal.data))
        else resolve(result.reply)
        this.#remove(command)
      }
      const command: Command = { text, lane, deadlineMs: scheduler.now() + timeoutMs, settle, mayHaveRun: false }
      this.#waiting.add(command)
      this.#waitingLength += text.length + overheadLength
      this.#dispatched.next()
      lane.add(command)
    })
  }

  close(): void {
    this.#timeouts.unsubscribe()
    for (const command of this.#waiting)
      command.lane.settle(command, command.mayHaveRun ? unknownOutcome('this node has closed') : closed)
  }

  #encode(id: string, name: string, input: unknown): string {
    const { context } = this
    checkId(id, 'a command')
    if (this.#timeouts.closed) throw commandError(closed, id, name)
    const command = context.commands.get(name)
    if (command === undefined) {
      const cause = `there is no such command, only ${[...context.commands.keys()].join(', ')}`
      throw commandError({ code: 'UNKNOWN_COMMAND', cause }, id, name)
    }
    try {
      return encodeCall({ id, name, mayExceedEventLimit: isInCrowdedHandler(), input: command.codec.encode(input) })
    } catch (cause) {
      throw commandError({ code: 'INVALID_INPUT', cause: reasonOf(cause) }, id, name)
    }
  }

  /** Throws if the command would only lengthen a backlog. An early refusal lets the backlog end soon after its cause. */
  #laneWithRoomFor(id: string, name: string): Lane {
    const lane = this.#waitingLength < maxWaitingLength ? this.form.laneOf(id) : undefined
    if (lane?.hasRoom === true) return lane
    const detail = 'this node refuses commands, because they come faster than their owners confirm them'
    this.context.reports.warn('entities-backlog', detail)
    throw commandError(backlog, id, name)
  }

  #remove(command: Command): void {
    this.#waiting.delete(command)
    this.#waitingLength -= command.text.length + overheadLength
    if (this.isIdle) this.#becameIdle.next()
  }

  #expire(): void {
    const { context } = this
    const nowMs = context.scheduler.now()
    const unconfirmed = unknownOutcome(`no confirmation came within ${context.timeoutMs} ms`)
    for (const command of this.#waiting) {
      if (command.deadlineMs > nowMs) break
      command.lane.settle(command, command.mayHaveRun ? unconfirmed : notApplied(unavailable(context)))
    }
  }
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
