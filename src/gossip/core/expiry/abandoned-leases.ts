import { defer, EMPTY, expand, ignoreElements, map, mergeMap, type Observable } from 'rxjs'
import { mapToMany, ofKind } from '../../../lib/pure/operators.js'
import { shuffled } from '../../../lib/pure/random.js'
import { Window } from '../replication/window.js'
import type { Exchange, ExchangeReply } from '../rounds/exchange.js'
import { digestOf, overdueListBytes } from '../state/digests/digest.js'
import type { Entry } from '../state/maps/entry.js'
import type { State } from '../state/node-state.js'
import type { Replica } from '../state/peers/replica.js'
import { expireCopy } from './expire.js'

/** How many bytes of keys an inquiry's first question has. Later questions are sized to the link. */
const firstQuestionBytes = 2048

/** An inquiry with fewer bytes of keys than this also asks about values that are known to be renewed. */
const minInquiryBytes = 512

type LeaseState = State<'own' | 'peers' | 'budget' | 'deadlines' | 'holds'>

/** One pass over a writer's overdue values, with one question in flight at a time. */
interface Inquiry {
  readonly writer: Replica
  /** The values that we have yet to ask about, last first. */
  readonly unasked: Entry[]
  /** Limits a question's size, so that it doesn't delay the pulls and probes behind it on a slow link. */
  readonly window: Window
  /** How many keys the writer's replies have room for, once one has stopped early. */
  maxKeys: number
}

/**
 * Asks writers how long the values that their backlogs are holding have left, and expires those that have run out.
 * Without an answer, we can't tell an abandoned lease from one whose renewals keep moving to the end of the backlog.
 *
 * Sends nothing unless a value is overdue behind a backlog.
 */
export const expireAbandonedLeases = (
  heartbeats$: Observable<unknown>,
  ask: Exchange,
  state: LeaseState,
): Observable<never> =>
  defer(() => {
    const questions = new LeaseQuestions(ask, state)
    return heartbeats$.pipe(
      mapToMany(() => questions.dueWriters()),
      mergeMap((writer) => questions.inquiry$(writer)),
    )
  })

/** Decides which writers to ask about which values. */
class LeaseQuestions {
  /** Our latest question to each writer. `sentMs` is in awake time. */
  readonly #latest = new WeakMap<Replica, { readonly sentMs: number; isAnswered: boolean }>()
  /** When each value is due according to its writer's latest answer, on the monotonic clock. */
  readonly #reportedDeadlinesMs = new WeakMap<Entry, number>()

  constructor(
    private readonly ask: Exchange,
    private readonly state: LeaseState,
  ) {}

  /** Returns the writers to ask next. */
  dueWriters(): Replica[] {
    const { peers, deadlines, holds, now } = this.state
    return [...deadlines.ownersEndingBy(now.monotonicMs)]
      .flatMap((name) => peers.get(name) ?? [])
      .filter((writer) => writer.status === 'alive' && holds.mayHideRenewal(writer, now.monotonicMs))
      .filter((writer) => !this.#isAwaited(writer))
  }

  /** Asks about a writer's overdue values until none are left or a question times out. */
  inquiry$(writer: Replica): Observable<never> {
    const { probeTimeoutMs } = this.state.settings
    const maxWindowBytes = overdueListBytes(this.state)
    const initialWindowBytes = Math.min(firstQuestionBytes, maxWindowBytes)
    const window = new Window({ probeTimeoutMs, initialWindowBytes, maxWindowBytes })
    const inquiry = { writer, unasked: this.#doubtfulValues(writer), window, maxKeys: Infinity }
    return this.#askNext$(inquiry).pipe(
      expand((mayContinue) => (mayContinue ? this.#askNext$(inquiry) : EMPTY)),
      ignoreElements(),
    )
  }

  #isAwaited(writer: Replica): boolean {
    const { now, settings } = this.state
    const latest = this.#latest.get(writer)
    return latest?.isAnswered === false && now.awakeMs - latest.sentMs < settings.exchangeTimeoutMs
  }

  /**
   * Returns the overdue values that may have run out. If there are few, adds some of the others at random: the writer
   * may have shortened them, and its answers are what keeps them held.
   */
  #doubtfulValues(writer: Replica): Entry[] {
    const { deadlines, sizes, now, random } = this.state
    const picked: Entry[] = []
    const renewed: Entry[] = []
    let bytes = 0
    // Looking up every value would take too long, so `takeQuestion` skips the obsolete ones later. They mustn't count
    // toward the minimum, or we could be left with nothing to ask.
    const pick = (entry: Entry): void => {
      picked.push(entry)
      if (bytes < minInquiryBytes && writer.entries.contains(entry)) bytes += sizes.name(entry.key)
    }
    for (const entry of deadlines.entriesEndingBy(writer.entries, now.monotonicMs)) {
      if ((this.#reportedDeadlinesMs.get(entry) ?? -Infinity) > now.monotonicMs) renewed.push(entry)
      else pick(entry)
    }
    for (const index of shuffled(random, renewed.length)) {
      if (bytes >= minInquiryBytes) break
      pick(renewed[index] as Entry)
    }
    return picked.reverse()
  }

  /**
   * Sends an inquiry's next question, and emits whether the inquiry may continue. The digest has no row for the writer,
   * so the reply doesn't add any writes to a link that's already full.
   */
  #askNext$(inquiry: Inquiry): Observable<boolean> {
    const { state } = this
    const { writer, window } = inquiry
    const { asked, bytes } = takeQuestion(state, inquiry)
    if (asked.length === 0) return EMPTY
    const askedMs = state.now.monotonicMs
    const question = { sentMs: state.now.awakeMs, isAnswered: false }
    this.#latest.set(writer, question)
    state.holds.asked(writer)
    const digest = { ...digestOf(state, []), overdue: asked.map(({ key }) => key) }
    // After a short outage, a probe's dial can time out just before the answer arrives, and the hold needs that answer.
    return this.ask({ purpose: 'probe', to: writer.address, digest, ignoresSendFailures: true }).pipe(
      ofKind('replied'),
      map((reply) => {
        question.isAnswered = true
        window.measured(bytes, reply.elapsedMs, writer.liveness.shortestRoundTripMs ?? Infinity)
        requeueUnanswered(inquiry, asked, reply)
        return this.#applyAnswer(writer, asked, askedMs, reply) && this.#latest.get(writer) === question
      }),
    )
  }

  /** Expires the values that have run out, and returns whether the reply has an answer from their writer. */
  #applyAnswer(writer: Replica, asked: readonly Entry[], askedMs: number, { message }: ExchangeReply): boolean {
    const { sender, remainingMs } = message
    const isFromWriter = this.state.peers.get(sender.name) === writer && sender.generation === writer.generation
    if (!isFromWriter || remainingMs === undefined || remainingMs.length === 0) return false
    this.state.holds.answered(writer)
    for (const [index, entry] of asked.entries()) {
      const ms = remainingMs[index]
      if (ms === undefined || !writer.entries.contains(entry)) continue
      if (ms === 0) {
        expireCopy(this.state, writer, entry)
      } else {
        this.#reportedDeadlinesMs.set(entry, askedMs + ms)
        // A writer reports 1 ms for a value that's overdue but that it has yet to expire.
        if (ms > 1) this.state.holds.reported(entry, askedMs + ms)
      }
    }
    return true
  }
}

/** Returns values to an inquiry if the reply had no room for them, because the writer's limits are lower than ours. */
const requeueUnanswered = (inquiry: Inquiry, asked: readonly Entry[], { message }: ExchangeReply): void => {
  const count = message.remainingMs?.length ?? Infinity
  if (count >= asked.length) return
  inquiry.maxKeys = count
  for (const entry of asked.slice(count).reverse()) inquiry.unasked.push(entry)
}

/** Takes values from an inquiry until their keys fill its window. Skips any that have been replaced or expired. */
const takeQuestion = (state: LeaseState, inquiry: Inquiry): { asked: Entry[]; bytes: number } => {
  const { writer, unasked, window, maxKeys } = inquiry
  const asked: Entry[] = []
  const maxBytes = overdueListBytes(state)
  let bytes = 0
  for (let entry = unasked.at(-1); entry !== undefined && bytes < window.bytes; entry = unasked.at(-1)) {
    const keyBytes = state.sizes.name(entry.key)
    if (asked.length >= maxKeys || (asked.length > 0 && bytes + keyBytes > maxBytes)) break
    unasked.pop()
    if (keyBytes > maxBytes || !writer.entries.contains(entry)) continue
    asked.push(entry)
    bytes += keyBytes
  }
  return { asked, bytes }
}
