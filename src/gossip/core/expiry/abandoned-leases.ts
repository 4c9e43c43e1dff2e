import { EMPTY, mergeMap, type Observable } from 'rxjs'
import { mapToMany, ofKind, perform } from '../../../lib/pure/operators.js'
import { pickSome } from '../../../lib/pure/random.js'
import type { Exchange } from '../rounds/exchange.js'
import { digestOf, keysThatFit } from '../state/digests/digest.js'
import type { State } from '../state/node-state.js'
import type { Replica } from '../state/peers/replica.js'
import { expireCopy } from './expire.js'

/** How many writers we ask per heartbeat. */
const maxWriters = 3

type LeaseState = State<'own' | 'peers' | 'budget' | 'deadlines' | 'holds'>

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
  heartbeats$.pipe(
    mapToMany(() => pickSome(state.random, backloggedWriters(state), maxWriters)),
    mergeMap((writer) => askWriter$(writer, ask, state)),
  )

const backloggedWriters = ({ peers, deadlines, holds, now }: LeaseState): Replica[] =>
  [...deadlines.ownersEndingBy(now.monotonicMs)]
    .flatMap((name) => peers.get(name) ?? [])
    .filter((writer) => writer.status === 'alive' && holds.mayHideRenewal(writer, now.monotonicMs))

/** The digest has no row for the writer, so the reply doesn't add any writes to a link that's already full. */
const askWriter$ = (writer: Replica, ask: Exchange, state: LeaseState): Observable<never> => {
  const { peers, deadlines, now, random } = state
  const entries = deadlines.entriesEndingBy(writer.entries, now.monotonicMs)
  const asked = new Map(pickSome(random, entries, entries.length).map((entry) => [entry.key, entry]))
  const { keys: overdue } = keysThatFit(state, [...asked.keys()])
  if (overdue === undefined) return EMPTY
  return ask({ purpose: 'probe', to: writer.address, digest: { ...digestOf(state, []), overdue } }).pipe(
    ofKind('replied'),
    perform(({ message: { sender, expired = [] } }) => {
      if (peers.get(sender.name) !== writer || sender.generation !== writer.generation) return
      for (const entry of expired.flatMap((key) => asked.get(key) ?? [])) {
        if (writer.entries.holds(entry)) expireCopy(state, writer, entry)
      }
    }),
  )
}
