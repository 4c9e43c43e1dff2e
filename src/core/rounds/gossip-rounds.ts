import { concat, defer, merge, mergeMap, type Observable, repeat, type SchedulerLike, tap, timer } from 'rxjs'
import { type Address, formatAddress, isSameAddress } from '../lib/address.js'
import { perform } from '../lib/operators.js'
import { pickSome, randomBelow } from '../lib/random.js'
import { type Digest, type DigestState, roundDigest } from '../state/digests/digest.js'
import type { Contact } from '../state/events.js'
import { hasLostSeeds, mayBootstrap } from '../state/join-progress.js'
import type { PeerName } from '../state/messages/message.js'
import type { State } from '../state/node-state.js'
import type { Replica } from '../state/peers/replica.js'
import { longFailedContacts, lostSeedContacts } from '../state/tuning.js'
import { ActiveView } from './active-view.js'
import type { Exchange, Outcome, Request } from './exchange.js'

type RoundState = DigestState & State<'seeds' | 'joining' | 'roundTrips'>

/** What influences the rounds of a node. */
export interface RoundSources {
  /** Each emission causes an additional round at once. */
  readonly prompts$: Observable<unknown>
  /** The peers that start an exchange with this node. */
  readonly initiators$: Observable<PeerName>
}

/**
 * The rounds of anti-entropy. Each round starts an exchange with a few contacts, and the stream emits the outcomes of these exchanges.
 *
 * Cold; never completes.
 */
export const gossipRounds = (
  { prompts$, initiators$ }: RoundSources,
  exchange: Exchange,
  state: RoundState,
  scheduler: SchedulerLike,
): Observable<Outcome> =>
  defer(() => {
    const view = new ActiveView(state)
    const outcomes$ = merge(roundTimes(state, scheduler), prompts$).pipe(
      mergeMap(() => beginRound(state, view)),
      mergeMap(exchange),
      tap(({ kind, request: { peer } }) => {
        if (kind !== 'replied' && peer !== undefined) view.partners.replace(peer.name)
      }),
    )
    return merge(outcomes$, initiators$.pipe(perform((name) => view.contactedBy(name))))
  })

/**
 * The times of the rounds: the first within `roundJitterMs`, then one every `roundIntervalMs`, plus or minus the jitter. The jitter keeps
 * nodes that start together from sending at the same time.
 */
export const roundTimes = ({ settings, random }: State, scheduler: SchedulerLike): Observable<unknown> => {
  const { roundIntervalMs, roundJitterMs } = settings
  const randomTimer$ = (minMs: number, maxMs: number): Observable<unknown> =>
    defer(() => timer(minMs + randomBelow(random, maxMs - minMs + 1), scheduler))
  const later$ = randomTimer$(roundIntervalMs - roundJitterMs, roundIntervalMs + roundJitterMs).pipe(repeat())
  return concat(randomTimer$(0, roundJitterMs), later$)
}

/** An exchange with a seed, which starts the seed's backoff. The address may stand for several nodes, so it takes a new connection. */
export const seedRequest = (state: State<'seeds' | 'joining' | 'peers'>, to: Address, digest: Digest): Request => {
  state.seeds.at(formatAddress(to))?.asked(state.now.awakeMs, mayBootstrap(state) || hasLostSeeds(state))
  return { purpose: 'seed', to, digest, route: 'new' }
}

/** All contacts of a round get the same digest. */
const beginRound = (state: RoundState, view: ActiveView): Request[] => {
  state.roundTrips.round()
  const contacts = selectContacts(state, view)
  const digest = contacts.length === 0 ? { complete: false, rows: [] } : roundDigest(state)
  state.journal.emit({ kind: 'round', round: { contacts, digestPeers: digest.rows.length } })
  return contacts.map(({ address: to, peer }) =>
    peer === undefined ? seedRequest(state, to, digest) : { purpose: 'peer', to, peer: state.peers.get(peer), digest },
  )
}

/**
 * Most gossip goes to live peers. A peer that has just failed gets about one contact a round from the whole cluster, and so do the seeds:
 * so partitions heal. The peers that failed long ago share fewer contacts, because most of them have crashed.
 */
const selectContacts = (state: State<'peers' | 'seeds' | 'joining'>, view: ActiveView): Contact[] => {
  const { peers, seeds, random } = state
  const { live, failed, longFailed } = peers
  const justFailed = failed.filter((replica) => peers.isGossiped(replica))
  const oneOf = (replicas: readonly Replica[], contactsPerRound: number): Replica[] =>
    replicas.length > 0 && random() < contactsPerRound / (live.size + 1) ? pickSome(random, replicas, 1) : []
  const chosen = [
    ...view.nextContacts(),
    ...oneOf(justFailed, justFailed.length),
    ...oneOf(longFailed, longFailedContacts),
  ]
  const contacts = chosen.map(({ address, name, status }): Contact => ({
    address,
    peer: name,
    reason: status === 'alive' ? 'live' : 'failed',
  }))
  const seedChance = (hasLostSeeds(state) ? lostSeedContacts : 1) / Math.max(1, live.size + justFailed.length)
  const seed = random() < seedChance ? seeds.pick() : undefined
  if (seed !== undefined) contacts.push({ address: seed, peer: undefined, reason: 'seed' })
  const isAt = (one: Contact, other: Contact): boolean => isSameAddress(one.address, other.address)
  return contacts.filter((contact, i) => contacts.findIndex((other) => isAt(contact, other)) === i)
}
