import {
  defer,
  EMPTY,
  expand,
  ignoreElements,
  map,
  merge,
  type Observable,
  of,
  type SchedulerLike,
  share,
  switchMap,
  timer,
} from 'rxjs'
import { exhaustMapBy, filterMap, mapToMany } from '../lib/operators.js'
import { compare, missedGoodbyes, type MissingDelta, rememberedGeneration } from '../state/digests/comparison.js'
import { declinedNames, type DigestState } from '../state/digests/digest.js'
import { RowList } from '../state/messages/sizes.js'
import { minUsefulBytes, packDepthFirst, packInOrder } from '../state/digests/scuttle-depth.js'
import { isFetching } from '../state/join-progress.js'
import type {
  Delta,
  DeltasMessage,
  DigestMessage,
  DigestRow,
  Message,
  PullMessage,
  ReplyMessage,
} from '../state/messages/message.js'
import type { State } from '../state/node-state.js'
import { envelopeOf, type Outgoing, replyTo } from '../state/routing.js'
import { entryBytesOf } from '../state/maps/entry.js'
import { entriesPerTurn, maxWindowBytes, minWindowBytes, turnPauseMs } from '../state/tuning.js'
import type { Merged } from './incoming-deltas.js'
import { directTargets } from './rumors.js'

/** Gives each node what its digest or its reply shows it to lack. */
export const answers = (merged$: Observable<Merged>, state: AnswerState): Observable<Outgoing> =>
  merged$.pipe(mapToMany(({ message, origin }) => answersTo(state, message).map((answer) => replyTo(origin, answer))))

const answersTo = (state: AnswerState, message: Merged['message']): Message[] => {
  if (message.type === 'digest') return [...goodbyesFor(state, message.rows), replyToDigest(state, message)]
  if (message.type === 'reply') return deltasMessage(state, pack(state, compare(state, message).missing, 0))
  return message.type === 'deltas' && message.pull === undefined ? goodbyesFor(state, message.deltas) : []
}

/** Tells the initiator what it lacks, and requests what this node lacks. */
const replyToDigest = (state: AnswerState, digest: DigestMessage): ReplyMessage => {
  const { peers, sizes, budget, joining } = state
  const { requests, newer, missing } = compare(state, digest)
  const list = new RowList(sizes)
  list.addAll([...requests, ...newer], budget.digestBytes)
  const declined = declinedNames(state)
  const remembered = rememberedGeneration(digest, peers)
  const usedBytes = list.bytes + declined.bytes + (remembered === undefined ? 0 : sizes.deltaHeader(remembered))
  const deltas = pack(state, missing, usedBytes)
  return {
    type: 'reply',
    ...envelopeOf(state),
    exchange: digest.exchange,
    isJoining: joining.hasJoined ? undefined : true,
    declined: declined.names,
    rows: list.rows,
    deltas: remembered === undefined ? deltas : [remembered, ...deltas],
  }
}

/** The deltas for one message of the answer to a pull, with at least one write. A pull of this node's own writes makes room for those that wait. */
export const deltasForPull = (state: AnswerState & State<'writes'>, { windowBytes, rows }: PullMessage): Delta[] => {
  const { own, writes, sizes, budget } = state
  const ownRow = rows.find(({ name, generation }) => name === own.name && generation === own.generation)
  if (ownRow !== undefined) writes.fillWindow(ownRow.maxVersion, Math.min(windowBytes, budget.bytes))
  const missing = withoutSecrets(state, compare(state, { rows }).missing)
  return packInOrder(missing, Math.min(budget.bytes, Math.max(windowBytes, minUsefulBytes(missing[0], sizes))), state)
}

const goodbyesFor = (state: AnswerState, heard: readonly (DigestRow | Delta)[]): DeltasMessage[] => {
  const { peers, now, sizes, budget } = state
  let freeBytes = budget.bytes
  const fits = (goodbye: Delta): boolean => (freeBytes -= sizes.deltaHeader(goodbye)) >= 0
  return deltasMessage(state, missedGoodbyes(heard, peers, now.monotonicMs).filter(fits))
}

const deltasMessage = (state: State<'own'>, deltas: readonly Delta[]): DeltasMessage[] =>
  deltas.length === 0 ? [] : [{ type: 'deltas', ...envelopeOf(state), deltas }]

/** Packs deltas into the rest of a message. */
const pack = (state: AnswerState, missing: readonly MissingDelta[], usedBytes: number): Delta[] =>
  missing.length === 0 ? [] : packDepthFirst(withoutSecrets(state, missing), state.budget.bytes - usedBytes, state)

/** This node keeps its own state to itself while its name is contested, and does not introduce itself while it fetches the cluster's. */
const withoutSecrets = (state: AnswerState, missing: readonly MissingDelta[]): MissingDelta[] =>
  missing.filter(
    ({ peer, isUnknownPeer }) =>
      peer !== state.own || (state.claim.holder === undefined && !(isUnknownPeer === true && isFetching(state))),
  )

type AnswerState = DigestState & State<'joining' | 'claim' | 'writes' | 'pushTargets'>

/**
 * Answers pulls, and adapts this node's writes to them. A pull renews the credit for pushes, and shows how fast the peer takes writes.
 *
 * The application's writes wait while the ways to all targets are congested, so a slow peer does not delay the others. They go out
 * when one target catches up or stops pulling.
 */
export const pullAnswers = (
  merged$: Observable<Merged>,
  state: AnswerState,
  scheduler: SchedulerLike,
): Observable<Outgoing> => {
  const answers$ = merged$.pipe(
    filterMap(({ message, origin }) => (message.type === 'pull' ? { pull: message, origin } : undefined)),
    exhaustMapBy(
      ({ origin }) => origin.from,
      ({ pull, origin }) => answerTo(pull, state, scheduler).pipe(map((message) => replyTo(origin, message))),
    ),
    share(),
  )
  const release$ = defer(() => (state.writes.release(entriesPerTurn) ? timer(turnPauseMs, scheduler) : EMPTY))
  const throttle$ = answers$.pipe(
    map(() => congestionOf(state)),
    switchMap(({ remainingMs, writesPerSecond }) => {
      if (remainingMs > 0) state.writes.limitTo(writesPerSecond)
      const end$ = remainingMs > 0 ? timer(remainingMs, scheduler) : of(0)
      return end$.pipe(expand(() => release$))
    }),
  )
  return merge(answers$, throttle$.pipe(ignoreElements()))
}

/**
 * The answer to a pull: as many messages as its window takes. They are all on their way at once, so a long round trip does not limit
 * the rate. The node packs one at a time, so that the application runs in between.
 */
const answerTo = (pull: PullMessage, state: AnswerState, scheduler: SchedulerLike): Observable<DeltasMessage> => {
  const next = (request: PullMessage): { message: DeltasMessage; rest: PullMessage } => {
    const deltas = deltasForPull(state, request)
    const windowBytes = Math.min(request.windowBytes, maxWindowBytes) - state.budget.bytes
    const hasMore = (windowBytes >= minWindowBytes && deltas.some(isCut)) || undefined
    const message: DeltasMessage = { type: 'deltas', ...envelopeOf(state), pull: pull.pull, hasMore, deltas }
    renewCredit(state, request, message)
    return { message, rest: { ...request, windowBytes, rows: request.rows.flatMap((row) => rowAfter(row, deltas)) } }
  }
  return of(next(pull)).pipe(
    expand(({ message, rest }) =>
      message.hasMore ? timer(turnPauseMs, scheduler).pipe(map(() => next(rest))) : EMPTY,
    ),
    map(({ message }) => message),
  )
}

const isCut = ({ toVersion, senderMaxVersion }: Delta): boolean => toVersion < senderMaxVersion

/** The row with which the peer would pull again after these deltas; none if it then lacks nothing. */
const rowAfter = (row: DigestRow, deltas: readonly Delta[]): DigestRow[] => {
  const delta = deltas.find(({ name }) => name === row.name)
  if (delta === undefined) return [row]
  if (delta.generation !== row.generation || !isCut(delta)) return []
  return [{ ...row, maxVersion: delta.toVersion, gcVersion: Math.max(row.gcVersion, delta.gcVersion) }]
}

const renewCredit = (
  { own, peers, now }: State<'own' | 'peers'>,
  { sender, windowBytes }: PullMessage,
  answer: DeltasMessage,
): void => {
  const peer = peers.get(sender.name)
  const pushed = peer?.generation === sender.generation ? peer.pushed : undefined
  const delta = answer.deltas.find(({ name }) => name === own.name)
  if (delta === undefined || pushed?.generation !== own.generation) return
  pushed.sentVersion = Math.max(pushed.sentVersion, delta.toVersion)
  pushed.toldVersion = delta.senderMaxVersion
  pushed.creditBytes = isCut(delta) ? 0 : Math.min(windowBytes, maxWindowBytes) - entryBytesOf([delta])
  pushed.congestion.pulled(delta.entries.length, isCut(delta), now.awakeMs)
  // After a cut answer the peer pulls again, and needs no announcement.
  if (isCut(delta)) pushed.announcements.failed(now.awakeMs)
  else pushed.announcements.succeeded()
}

/** For how long the ways to all targets count as congested unless they pull again, and how many writes the fastest one takes. */
const congestionOf = (state: State<'peers' | 'pushTargets'>): { remainingMs: number; writesPerSecond: number } => {
  const ways = directTargets(state).map(({ pushed }) => pushed?.congestion)
  const untilMs = ways.length === 0 ? -Infinity : Math.min(...ways.map((way) => way?.untilMs ?? -Infinity))
  return {
    remainingMs: untilMs - state.now.awakeMs,
    writesPerSecond: Math.max(...ways.map((way) => way?.writesPerSecond ?? 0)),
  }
}
