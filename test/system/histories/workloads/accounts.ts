/**
 * The part of a history of entities whose handlers are slow, fail, refuse or dispatch. The state of an account lists the
 * tokens of its events, so the final state shows which events were committed, and in which order.
 */
import { type Commands, type DeadLetter, type Entities, type EventContext, Refusal } from 'grapevine-rx/entities'
import { EMPTY, from, NEVER, type Observable, switchMap, tap, throwError, timer } from 'rxjs'
import type { History, Process } from '../history.js'
import { type Auction, isLate } from './auctions.js'
import { type FaultEvidence, type EffectChecker, handlerOptions, isFinal } from './effect-checker.js'

const commonBehaviours = ['is instant', 'is slow', 'dispatches'] as const
const rareBehaviours = ['fails once', 'always fails', 'refuses', 'hangs once', 'ignores its timeout'] as const

interface AccountEvent {
  readonly kind: 'charge' | 'receipt'
  readonly token: number
  readonly behaviour: (typeof commonBehaviours)[number] | (typeof rareBehaviours)[number]
}

/** Like a list, an account uses only the `bids` of the state. */
export const accountCommands = {
  emit: (account, events: readonly AccountEvent[]) => ({
    state: { ...account, bids: [...account.bids, ...events.map(({ token }) => token)] },
    events,
  }),
} satisfies Commands<Auction>

type Client = Pick<Entities<Auction, typeof accountCommands>, 'dispatch' | 'read'>
type Context = EventContext<typeof accountCommands>

const ids = Array.from({ length: 16 }, (_, i) => `account-${i}`)

/** The handlers keep up with this pace, so even the backlog of a peak ends within the history. */
const minIntervalMs = 400

/** The accounts of one history, and the checks of their order and their dead letters. */
export class Accounts {
  #lastToken = 0
  #lastActMs = -Infinity
  readonly #acknowledgedTokens: number[] = []
  /** What the handlers were told about each event, by its token. */
  readonly #seen = new Map<number, Pick<Context, 'key' | 'sequence'>>()

  constructor(
    private readonly history: History,
    private readonly effects: EffectChecker,
    private readonly faults: Pick<FaultEvidence, 'mayWait'>,
  ) {
    history.expectedWarnings.add('entities-event-failed').add('entities-dead-letter')
  }

  handlersFor(process: Process) {
    const handle = (event: AccountEvent, context: Context) => {
      this.#noteEvent(event, context)
      const call$ = this.effects.record$(process, event.kind, context, () => this.#behave$(process, event, context))
      // Unlike an Observable, a promise cannot be cancelled.
      return event.behaviour === 'ignores its timeout' ? call$.forEach(() => undefined) : call$
    }
    return { charge: handle, receipt: handle }
  }

  /** Emits a charge, often with a second event behind it. */
  act(client: Client): void {
    const { dice, nowMs } = this.history
    if (nowMs - this.#lastActMs < minIntervalMs) return
    this.#lastActMs = nowMs
    const behaviour = dice.chance(0.25) ? dice.one(rareBehaviours) : dice.one(commonBehaviours)
    const events = [this.#newEvent('charge', behaviour)]
    if (dice.chance(0.5)) events.push(this.#newEvent(dice.one(['charge', 'receipt'] as const), 'is instant'))
    client.dispatch(dice.one(ids), 'emit', events).then(
      () => this.#acknowledgedTokens.push(...events.map(({ token }) => token)),
      (error: unknown) => {
        if (!isLate(error)) this.history.violate('each command is committed', String(error))
      },
    )
  }

  /** A read may wake a forgotten event, so only the calls before `settledMs` count as deliveries. */
  async check(client: Client, letters: readonly DeadLetter[], settledMs: number): Promise<void> {
    const { history } = this
    const lists = await Promise.all(ids.map(async (id) => (await client.read(id))?.bids ?? []))
    const committed = new Set(lists.flat())
    if (committed.size < lists.flat().length)
      history.violate('a command is applied once', 'an account has a token twice')
    for (const token of this.#acknowledgedTokens)
      if (!committed.has(token)) history.violate('a committed command keeps its place', `event ${token}`)
    for (const token of this.#seen.keys())
      if (!committed.has(token)) history.violate('only a committed event starts', `event ${token}`)
    lists.forEach((tokens, i) => this.#checkOrder(ids[i]!, tokens, settledMs))
    this.#checkDeadLetters(letters)
  }

  #checkOrder(id: string, tokens: readonly number[], settledMs: number): void {
    let previous = { endMs: 0, sequence: 0 }
    for (const token of tokens) {
      const detail = `${id}, event ${token}`
      const { key = '', sequence = Infinity } = this.#seen.get(token) ?? {}
      const calls = this.effects.callsOf(key)
      const endMs = Math.min(...calls.filter(isFinal).map((call) => call.endMs))
      if (calls.some(({ startMs }) => startMs < previous.endMs || sequence <= previous.sequence))
        this.history.violate('the events of an entity keep their order', detail)
      if (endMs > settledMs) this.history.violate('each event is delivered or becomes a dead letter', detail)
      previous = { endMs, sequence }
    }
  }

  #checkDeadLetters(letters: readonly DeadLetter[]): void {
    const finalCallsOf = (key: string) => this.effects.callsOf(key).filter(isFinal)
    for (const { key, id, reason, attempts } of letters) {
      if (!finalCallsOf(key).some(({ outcome, attempt }) => outcome === reason && attempt === attempts))
        this.history.violate('only a refusal or a last failure makes a dead letter', `${id}: ${reason}`)
      if (finalCallsOf(key).some(({ outcome, process }) => outcome === 'succeeded' && !process.wasKilled))
        this.history.violate('a handler that succeeds leaves no dead letter', `${id}: ${reason}`)
    }
    for (const [token, { key }] of this.#seen) {
      const calls = finalCallsOf(key)
      if (calls.length === 0 || calls.some(({ outcome }) => outcome === 'succeeded')) continue
      if (!letters.some((letter) => letter.key === key)) this.history.violate('a dead letter is kept', `event ${token}`)
      if (!calls.some(({ process }) => process.diagnostics.some(({ kind }) => kind === 'entities-dead-letter')))
        this.history.violate('a dead letter is reported', `event ${token}`)
    }
    this.history.count('dead letters', letters.length)
  }

  #newEvent(kind: AccountEvent['kind'], behaviour: AccountEvent['behaviour']): AccountEvent {
    this.#lastToken += 1
    return { kind, token: this.#lastToken, behaviour }
  }

  #noteEvent({ token }: AccountEvent, { key, sequence }: Context): void {
    const seen = this.#seen.get(token) ?? { key, sequence }
    this.#seen.set(token, seen)
    if (seen.key !== key || seen.sequence !== sequence)
      this.history.violate('an event keeps its key and its sequence number', `event ${token}`)
  }

  #behave$(process: Process, { behaviour }: AccountEvent, context: Context): Observable<unknown> {
    const wait$ = (ms: number) => timer(ms, process.time)
    const fail$ = (error: Error) => wait$(100).pipe(switchMap(() => throwError(() => error)))
    switch (behaviour) {
      case 'is instant':
        return EMPTY
      case 'is slow':
        return wait$(this.history.dice.one([300, 2000, 4500]))
      case 'dispatches':
        return wait$(500).pipe(switchMap(() => this.#sendReceipt$(process, context)))
      case 'fails once':
        return context.attempt === 1 ? fail$(new Error('the receiver is busy')) : EMPTY
      case 'always fails':
        return fail$(new Error('the receiver is down'))
      case 'refuses':
        return fail$(new Refusal('DECLINED'))
      case 'hangs once':
        return context.attempt === 1 ? NEVER : EMPTY
      case 'ignores its timeout':
        return wait$(handlerOptions.handlerTimeoutMs + 1000)
    }
  }

  #sendReceipt$(process: Process, { id, dispatch }: Context): Observable<unknown> {
    const calledMs = this.history.nowMs
    const receipt = this.#newEvent('receipt', 'is instant')
    const checkError = (error: unknown): void => {
      if (!isLate(error) || !this.faults.mayWait(process, calledMs))
        this.history.violate('a handler can dispatch', `${process.id}: ${String(error)}`)
    }
    return from(dispatch(id, 'emit', [receipt])).pipe(tap({ error: checkError }))
  }
}
