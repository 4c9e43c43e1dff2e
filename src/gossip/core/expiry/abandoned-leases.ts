import { defer, EMPTY, mergeMap, type Observable } from 'rxjs'
import { mapToMany, ofKind, perform } from '../../../lib/pure/operators.js'
import { pickSome, shuffled } from '../../../lib/pure/random.js'
import type { Exchange } from '../rounds/exchange.js'
import { digestOf, keysThatFit } from '../state/digests/digest.js'
import type { Entry } from '../state/maps/entry.js'
import type { State } from '../state/node-state.js'
import type { Replica } from '../state/peers/replica.js'
import { expireCopy } from './expire.js'

/** How many writers we ask per heartbeat. */
const maxWriters = 3

/**
 * How many bytes of keys we ask a writer about, unless its answers show that many have expired. Asking about healthy
 * leases gains nothing, and on a slow link it delays the pulls that would fetch their renewals.
 */
const usualQuestionBytes = 2048

/** A question may be this many times as large as the writer's previous answer. */
const answerGrowth = 4

type LeaseState = State<'own' | 'peers' | 'budget' | 'deadlines' | 'holds'>

/** The size of the `expired` list in each writer's latest answer. */
type AnswerBytes = WeakMap<Replica, number>

/**
 * Asks writers which of the values that their backlogs are holding have really expired, and expires those. Otherwise,
 * an abandoned lease would last until we'd read far enough to rule out a renewal, however long that takes.
 *
 * Sends nothing unless a value is overdue behind a backlog.
 */
export const expireAbandonedLeases = (
  heartbeats$: Observable<unknown>,
  ask: Exchange,
  state: LeaseState,
): Observable<never> =>
  defer(() => {
    const answerBytes: AnswerBytes = new WeakMap()
    return heartbeats$.pipe(
      mapToMany(() => pickSome(state.random, backloggedWriters(state), maxWriters)),
      mergeMap((writer) => askWriter$(writer, answerBytes, ask, state)),
    )
  })

const backloggedWriters = ({ peers, deadlines, holds, now }: LeaseState): Replica[] =>
  [...deadlines.ownersEndingBy(now.monotonicMs)]
    .flatMap((name) => peers.get(name) ?? [])
    .filter((writer) => writer.status === 'alive' && holds.mayHideRenewal(writer, now.monotonicMs))

/** The digest has no row for the writer, so the reply doesn't add any writes to a link that's already full. */
const askWriter$ = (writer: Replica, answerBytes: AnswerBytes, ask: Exchange, state: LeaseState): Observable<never> => {
  const { peers } = state
  const asked = pickOverdue(state, writer, Math.max(usualQuestionBytes, answerGrowth * (answerBytes.get(writer) ?? 0)))
  if (asked.size === 0) return EMPTY
  return ask({
    purpose: 'probe',
    to: writer.address,
    digest: { ...digestOf(state, []), overdue: [...asked.keys()] },
  }).pipe(
    ofKind('replied'),
    perform(({ message: { sender, expired = [] } }) => {
      if (peers.get(sender.name) !== writer || sender.generation !== writer.generation) return
      answerBytes.set(writer, keysThatFit(state, expired).bytes)
      for (const entry of expired.flatMap((key) => asked.get(key) ?? [])) {
        if (writer.entries.holds(entry)) expireCopy(state, writer, entry)
      }
    }),
  )
}

/** Picks a writer's overdue values at random, until their keys fill `maxBytes` or the digest. Returns them by key. */
const pickOverdue = (state: LeaseState, writer: Replica, maxBytes: number): Map<string, Entry> => {
  const { deadlines, sizes, now, random } = state
  const entries = deadlines.entriesEndingBy(writer.entries, now.monotonicMs)
  const picked: Entry[] = []
  let bytes = 0
  for (const index of shuffled(random, entries.length)) {
    const entry = entries[index] as Entry
    picked.push(entry)
    bytes += sizes.name(entry.key)
    if (bytes >= maxBytes) break
  }
  const { keys = [] } = keysThatFit(
    state,
    picked.map(({ key }) => key),
  )
  return new Map(picked.slice(0, keys.length).map((entry) => [entry.key, entry]))
}
