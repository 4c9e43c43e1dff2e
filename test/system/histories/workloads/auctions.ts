/**
 * The part of a history of entities that has timers, events and deletions. The first bid for an id opens an auction. One timer closes
 * it, and another deletes it, after which the id is free for the next auction. Each step emits a numbered event, and the event of the
 * closing lists all bids, so the events show what has been confirmed.
 */
import { type Commands, type Entities, EntityError, type EventContext, Refusal } from 'grapevine-rx/entities'
import { takeUntil, tap, timer } from 'rxjs'
import type { History, Process } from '../history.js'
import type { EffectChecker } from './effect-checker.js'

/** Whether a call has found no owner or no store in time. */
export const isLate = (error: unknown): error is EntityError =>
  error instanceof EntityError &&
  ['OUTCOME_UNKNOWN', 'UNAVAILABLE', 'STORE_FAILED', 'OVERLOADED', 'CLOSED'].includes(error.code)

/** Each bid is a unique token. The first one names the auction. */
export interface Auction {
  /** Makes the state long enough to travel as a patch. */
  readonly description: string
  readonly bids: readonly number[]
  readonly closesAtMs: number | null
  readonly removedAtMs: number | null
}

interface Step {
  readonly kind: 'step'
  /** Counts the bids, the closing and the deletion of an auction. */
  readonly number: number
  readonly name: 'bid' | 'close' | 'remove'
  /** The bids so far. */
  readonly bids: readonly number[]
}

export const initial: Auction = { description: 'a lot. '.repeat(150), bids: [], closesAtMs: null, removedAtMs: null }

const stepOf = (name: Step['name'], bids: Auction['bids']): Step => {
  const number = bids.length + ['bid', 'close', 'remove'].indexOf(name)
  return { kind: 'step', number, name, bids }
}

export const auctionCommands = {
  bid: (auction, { token, lastsMs }: { token: number; lastsMs: number }, { nowMs }) => {
    if (auction.removedAtMs !== null) throw new Refusal('CLOSED')
    const bids = [...auction.bids, token]
    const closesAtMs = auction.closesAtMs ?? nowMs + lastsMs
    const reply = { bids, isOverdue: closesAtMs <= Math.floor(nowMs) - 1 }
    return { state: { ...auction, bids, closesAtMs }, reply, events: [stepOf('bid', bids)] }
  },
  close: (auction, _: undefined, { nowMs }) => ({
    state: { ...auction, closesAtMs: null, removedAtMs: nowMs + 1000 },
    events: [stepOf('close', auction.bids)],
  }),
  remove: ({ bids }) => ({ delete: true, events: [stepOf('remove', bids)] }),
} satisfies Commands<Auction>

export const auctionIds = Array.from({ length: 4 }, (_, i) => `auction-${i}`)

/** What the handlers have seen of one event. */
interface Delivery {
  readonly step: Step
  readonly key: string
  hasSucceeded: boolean
}

/** The auctions of one history, and their checker. */
export class Auctions {
  #lastToken = 0
  /** By the first bid of an auction, and then by the number of the step. */
  readonly #deliveries = new Map<number, Map<number, Delivery>>()
  readonly #keys = new Set<string>()
  /** The lists of bids that a reply or an event has shown. */
  readonly #shown: (readonly number[])[] = []
  /** The lists of bids that a subscriber has seen. */
  readonly #watched: (readonly number[])[] = []
  readonly #refusedTokens = new Set<number>()
  readonly #lastStates = new Map<Process, Map<string, Auction>>()

  constructor(
    private readonly history: History,
    private readonly effects: EffectChecker,
    private readonly wasRolledBack: (bids: readonly number[]) => boolean,
  ) {}

  /** The timers and the handler for a process. */
  optionsFor(process: Process) {
    return {
      timers: { close: ({ closesAtMs }: Auction) => closesAtMs, remove: ({ removedAtMs }: Auction) => removedAtMs },
      onEvent: {
        step: (step: Step, context: EventContext) =>
          this.effects.record$(process, step.kind, context, () => this.#handle$(process, step, context)),
      },
    }
  }

  /** Watches one auction, and returns a function that makes a bid. */
  start(process: Process, auctions: Entities<Auction, typeof auctionCommands>): () => void {
    const { dice } = this.history
    const states = new Map<string, Auction>()
    this.#lastStates.set(process, states)
    const watched = dice.one(auctionIds)
    const states$ = auctions.state$(watched).pipe(takeUntil(process.ended$))
    states$.subscribe((auction = initial) => {
      states.set(watched, auction)
      this.#watched.push(auction.bids)
    })
    const bid = async (token: number): Promise<void> => {
      try {
        const lastsMs = dice.one([500, 3000, 15_000])
        const { bids, isOverdue } = await auctions.dispatch(dice.one(auctionIds), 'bid', { token, lastsMs })
        if (isOverdue) this.history.violate('a due timer runs before a later command', `bid ${token}`)
        this.#shown.push(bids)
      } catch (error) {
        if (error instanceof Refusal || (isLate(error) && error.code !== 'OUTCOME_UNKNOWN'))
          this.#refusedTokens.add(token)
        else if (!isLate(error)) this.history.violate('each command is committed', `bid ${token}: ${String(error)}`)
      }
    }
    return () => {
      this.#lastToken += 1
      void bid(this.#lastToken)
    }
  }

  check(): void {
    const { history } = this
    const longestBids = new Map<number, readonly number[]>()
    for (const [auction, deliveries] of this.#deliveries) {
      const { step, hasSucceeded } = deliveries.get(Math.max(...deliveries.keys()))!
      longestBids.set(auction, step.bids)
      if (step.name !== 'remove' || !hasSucceeded) history.violate('each timer fires', `auction ${auction}`)
      if (step.bids.some((token) => this.#refusedTokens.has(token)))
        history.violate('a refused command is not applied', `auction ${auction}`)
      this.#shown.push(...[...deliveries.values()].map((delivery) => delivery.step.bids))
    }
    const allBids = [...longestBids.values()].flat()
    if (new Set(allBids).size < allBids.length) history.violate('a command is applied once', 'a bid is in two places')
    for (const bids of [...this.#shown, ...this.#watched.filter((one) => !this.wasRolledBack(one))]) {
      const final = longestBids.get(bids[0]!) ?? []
      if (bids.some((token, i) => final[i] !== token))
        history.violate('each confirmed command has its event', `${bids.join()} is not the start of ${final.join()}`)
    }
    for (const process of history.running) {
      for (const [id, { bids }] of this.#lastStates.get(process) ?? [])
        if (bids.length > 0) history.violate('state$ shows a deletion', `${process.id}, ${id}`)
    }
    history.count('auctions', this.#deliveries.size)
    history.count('events', this.#keys.size)
  }

  /** A handler takes some time. Once the fault has begun, some fail. */
  #handle$(process: Process, step: Step, { key, isLastAttempt }: EventContext) {
    const { dice, fault } = this.history
    const delivery = this.#noteDelivery(step, key)
    if (fault !== undefined && !isLastAttempt && dice.chance(0.05)) throw new Error('the handler fails by chance')
    const succeed = (): void => {
      if (process.endMs < Infinity) throw new Error('the process has ended')
      delivery.hasSucceeded = true
    }
    return timer(dice.one([0, 20, 200]), process.time).pipe(tap(succeed))
  }

  #noteDelivery(step: Step, key: string): Delivery {
    const auction = step.bids[0]!
    const detail = `auction ${auction}, step ${step.number} (${step.name})`
    const deliveries = this.#deliveries.get(auction) ?? new Map<number, Delivery>()
    this.#deliveries.set(auction, deliveries)
    if (step.number > 1 && deliveries.get(step.number - 1)?.hasSucceeded !== true)
      this.history.violate('an event starts after its predecessor has succeeded', detail)
    const known = deliveries.get(step.number)
    if (known !== undefined) {
      if (known.key !== key)
        this.history.violate('only a confirmed change has an event, and a timer fires once', detail)
      return known
    }
    if (this.#keys.has(key)) this.history.violate('each event has a key of its own', detail)
    const delivery = { step, key, hasSucceeded: false }
    this.#keys.add(key)
    deliveries.set(step.number, delivery)
    return delivery
  }
}
