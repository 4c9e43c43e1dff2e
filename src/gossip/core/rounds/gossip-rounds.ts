import { concat, defer, merge, mergeMap, type Observable, repeat, type SchedulerLike, tap, timer } from 'rxjs'
import { type Address, formatAddress, isSameAddress } from '../../../lib/pure/address.js'
import { type Emit, handle, perform } from '../../../lib/pure/operators.js'
import { pickSome, randomBelow } from '../../../lib/pure/random.js'
import { type Digest, digestOf, type DigestState, roundDigest } from '../state/digests/digest.js'
import type { Contact } from '../state/events.js'
import { hasLostSeeds, mayBootstrap } from '../state/join-progress.js'
import type { PeerName } from '../state/messages/message.js'
import type { State } from '../state/node-state.js'
import type { Replica } from '../state/peers/replica.js'
import { maxLagRounds } from '../state/tuning.js'
import { PeerSample } from '../state/peers/peer-sample.js'
import type { Exchange, Outcome, Request } from './exchange.js'

/** A partner of the active view is replaced once in this many contacts. Less often saves little: probes open connections too. */
const contactsPerReplacement = 32

/** The peers that failed too long ago to be gossiped get, all together, this many contacts a round from the whole cluster. */
const longFailedContacts = 0.25

/** How many contacts a round the seeds get from the whole cluster while none of them runs. So one that returns hardly waits two rounds. */
const lostSeedContacts = 8

/** A cluster is at rest after this many rounds without a change. By then the rounds have repaired the losses of the last push. */
const roundsUntilRest = 16

type RoundState = DigestState & State<'seeds' | 'joining' | 'roundTrips'>

/** What influences the rounds of a node. */
export interface RoundSources {
  /** Each emission causes an additional round at once. */
  readonly prompts$: Observable<unknown>
  /** The peers that start an exchange with this node. */
  readonly initiators$: Observable<PeerName>
}

/** The rounds of anti-entropy. Each starts an exchange with a few contacts. Emits the outcomes, and never completes. */
export const gossipRounds = (
  { prompts$, initiators$ }: RoundSources,
  exchange: Exchange,
  state: RoundState,
  scheduler: SchedulerLike,
): Observable<Outcome> =>
  defer(() => {
    const view = new ActiveView(state)
    const outcomes$ = merge(roundTimes(state, scheduler), prompts$).pipe(
      handle((_, emit: Emit<Request>) => beginRound(state, view).forEach(emit)),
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

const beginRound = (state: RoundState, view: ActiveView): Request[] => {
  state.roundTrips.round(state.peers.live.size)
  const contacts = selectContacts(state, view)
  const digest = contacts.length === 0 ? { complete: false, rows: [] } : roundDigest(state)
  state.journal.emit({ kind: 'round', round: { contacts, digestPeers: digest.rows.length } })
  const requests = contacts.map(({ address: to, peer }): Request =>
    peer === undefined ? seedRequest(state, to, digest) : { purpose: 'peer', to, peer: state.peers.get(peer), digest },
  )
  return [...requests, ...writerRequests(state)]
}

/** Asks one writer directly for writes that are long overdue. The partners may lack them, because a node at its limits stores no more. */
const writerRequests = (state: RoundState): Request[] => {
  const { peers, offers, now, settings, random } = state
  const overdueMs = (maxLagRounds / 2) * settings.roundIntervalMs
  const writers = peers
    .behind()
    .filter((peer) => peer.lagMs(now.monotonicMs) >= overdueMs && !peer.isDeclined && !offers.has(peer.name))
  return pickSome(random, writers, 1).map((peer) => ({
    purpose: 'probe',
    to: peer.address,
    digest: digestOf(state, [peer]),
  }))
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

/**
 * The active view: the few live peers with which this node gossips in turn (HyParView, Leitão et al. 2007).
 *
 * A contact every few rounds reuses its connection, where a random peer in each round would need a new one. Now and then another peer
 * replaces a partner, so that in the long run all nodes gossip with each other. In contrast to HyParView, each node chooses for itself
 * and the relation need not be mutual.
 */
class ActiveView {
  readonly partners: PeerSample
  /** When the last exchange with each peer began, while a small cluster is at rest. */
  readonly #exchangedMs = new Map<PeerName, number>()

  constructor(private readonly state: State<'own' | 'peers'>) {
    this.partners = new PeerSample(state, Math.max(state.settings.partners, state.settings.fanout))
  }

  nextContacts(): Replica[] {
    const { peers, random, settings } = this.state
    // A view would hold nearly all peers of a small cluster, so a partner that was replaced would soon return.
    const isSmall = peers.live.size <= 2 * this.partners.size
    if (isSmall && this.#isAtRest) return this.#roundRobin()
    this.#exchangedMs.clear()
    if (isSmall || settings.partners === 0) return peers.live.pick(random, settings.fanout)
    if (random() < settings.fanout / contactsPerReplacement) this.partners.replace()
    return this.partners.take(settings.fanout)
  }

  /** A peer started an exchange. This node still contacts each peer once, because only the node that dials sees a connection close. */
  contactedBy(name: PeerName): void {
    if (this.#exchangedMs.has(name)) this.#exchangedMs.set(name, this.state.now.monotonicMs)
  }

  /** Whether no value and no status has changed lately. The collection of tombstones does not count, because it is not urgent. */
  get #isAtRest(): boolean {
    const { now, own, peers, settings } = this.state
    const changedMs = Math.max(own.writtenMs, peers.regroupedMs, ...[...peers.live].map((peer) => peer.changedMs))
    return now.monotonicMs - changedMs > roundsUntilRest * settings.roundIntervalMs
  }

  /**
   * The peer that has been due for the longest time, if any is due (SWIM, section 4.3).
   *
   * With n peers, each peer is due n rounds after the last exchange with it. An exchange that the peer started counts too, because it
   * informs both sides. So a node skips about half of its rounds. A dead peer starts no exchanges, so the cluster still probes it once
   * per round.
   */
  #roundRobin(): Replica[] {
    const { peers, now, settings, random } = this.state
    const live = [...peers.live]
    const lastMs = ({ name }: Replica): number => this.#exchangedMs.get(name) ?? -Infinity
    const oldestMs = Math.min(...live.map(lastMs))
    if (Math.round((now.monotonicMs - oldestMs) / settings.roundIntervalMs) < live.length) return []
    const oldest = live.filter((peer) => lastMs(peer) === oldestMs)
    const due = pickSome(random, oldest, 1)
    for (const { name } of due) this.#exchangedMs.set(name, now.monotonicMs)
    return due
  }
}
