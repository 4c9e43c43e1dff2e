import {
  EMPTY,
  ignoreElements,
  map,
  merge,
  type Observable,
  type SchedulerLike,
  share,
  switchMap,
  tap,
  timer,
} from 'rxjs'
import { filterMap } from '../lib/operators.js'
import type { DigestState } from '../state/digests/digest.js'
import type { DeltasMessage, PullMessage } from '../state/messages/message.js'
import type { State } from '../state/node-state.js'
import { type Outgoing, replyTo } from '../state/routing.js'
import { answerToPull } from './answers.js'
import type { Merged } from './incoming-deltas.js'
import { directTargets } from './targets.js'

/**
 * Answers pulls, and adapts this node's writes to them. A pull renews the credit for pushes, and shows how fast the peer takes writes.
 *
 * The application's writes wait while the ways to all targets are congested, so a slow peer does not delay the others. They go out at
 * once when one target catches up or stops pulling.
 */
export const pullAnswers = (
  merged$: Observable<Merged>,
  state: DigestState & State<'joining' | 'claim' | 'writes' | 'pushTargets'>,
  scheduler: SchedulerLike,
): Observable<Outgoing> => {
  const answers$ = merged$.pipe(
    filterMap(({ message, origin }) => {
      if (message.type !== 'pull') return undefined
      const answer = answerToPull(state, message)
      renewCredit(state, message, answer)
      return replyTo(origin, answer)
    }),
    share(),
  )
  const throttle$ = answers$.pipe(
    map(() => congestionOf(state)),
    switchMap(({ remainingMs, writesPerSecond }) => {
      state.writes.limitTo(remainingMs > 0 ? writesPerSecond : Infinity)
      return remainingMs > 0 ? timer(remainingMs, scheduler) : EMPTY
    }),
    tap(() => state.writes.limitTo(Infinity)),
  )
  return merge(answers$, throttle$.pipe(ignoreElements()))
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
  const isCut = delta.toVersion < delta.senderMaxVersion
  pushed.sentVersion = Math.max(pushed.sentVersion, delta.toVersion)
  pushed.toldVersion = delta.senderMaxVersion
  pushed.creditBytes = isCut ? 0 : delta.entries.reduce((bytes, entry) => bytes - entry.bytes, windowBytes)
  pushed.congestion.pulled(delta.entries.length, isCut, now.awakeMs)
  // After a cut answer the peer pulls again, and needs no announcement.
  if (isCut) pushed.announcements.failed(now.awakeMs)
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
