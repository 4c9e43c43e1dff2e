import {
  defer,
  distinctUntilChanged,
  EMPTY,
  endWith,
  filter,
  ignoreElements,
  interval,
  map,
  merge,
  type Observable,
  of,
  share,
  skipWhile,
  take,
  takeUntil,
  takeWhile,
  tap,
} from 'rxjs'
import { type Address, formatAddress } from '../core/lib/address.js'
import type { GossipNode } from '../core/node.js'
import type { Failure } from '../core/state/events.js'
import type { PeerName } from '../core/state/messages/message.js'
import { noPressure } from '../core/state/own/write-throttle.js'
import { type Stats, statsBeforeStart } from '../core/stats.js'
import { LifecycleError } from '../lib/errors.js'
import { highestScoring, rankedByScore } from '../lib/hash.js'
import { NodeChannels } from './channels.js'
import { Lifecycle } from './lifecycle.js'
import { Candidates, checkedRole, membersOf, peersOf } from './members.js'
import { keySpace, prefixOf } from './namespace.js'
import { changes, type KeyChange } from './streams.js'
import type { Traffic } from './traffic.js'
import { isReserved } from './typed-values.js'
import type { AnyValues, Gossip, Namespace, OwnerOptions, Peer, PhiSample } from './types.js'

/** The object that `createGossip` returns. `Gossip` documents its members. */
export class GossipInstance<V extends object> extends Lifecycle implements Gossip<V> {
  readonly #parts = { driver: this.driver, streams: this.streams, values: this.values, own: this.own }
  readonly #keys = keySpace<V>('', this.#parts)
  readonly set = this.#keys.set
  readonly delete = this.#keys.delete
  readonly sink = this.#keys.sink
  readonly get = this.#keys.get
  readonly value = this.#keys.value
  readonly visibleValue = this.#keys.visibleValue
  readonly entries = this.#keys.entries
  readonly values$ = this.#keys.values$
  readonly updates$ = this.#keys.updates$

  readonly peers$ = this.streams.state$([changes.peers], () => this.peers)
  readonly members$ = this.streams.state$([changes.peers, changes.self], () => this.members)
  readonly pressure$ = this.streams.state$([changes.pressure], () => this.node?.writes.pressure ?? noPressure)
  readonly otherKeys$ = this.encryption.otherKeys$

  /** The NestJS module replaces `membership$`, but not that of a namespace. */
  readonly #membership$ = this.streams.effects$('membership').pipe(map(({ event }) => event))
  readonly membership$ = this.#membership$
  readonly failures$ = this.membership$.pipe(filter((event): event is Failure => event.kind === 'failed'))
  readonly diagnostics$ = this.streams.diagnostics$
  readonly rounds$ = this.streams.effects$('round').pipe(map(({ round }) => round))
  readonly heartbeats$ = this.streams.effects$('heartbeat').pipe(map(({ heartbeat }) => heartbeat))
  readonly phi$ = this.#phiSamples()

  readonly #candidateLists = new Candidates(this.streams.state$([changes.peers, changes.self], () => undefined))
  #lastExchangeId = 0

  get name(): PeerName {
    return this.config.name ?? this.node?.own.name ?? formatAddress(this.address)
  }

  get address(): Address {
    if (this.node === undefined) throw new LifecycleError('the address is known after start(): await it first')
    return this.node.own.address
  }

  get traffic(): Traffic {
    const { sent, received, requests } = this.trafficCounter
    return {
      sent: { ...sent },
      received: { ...received },
      requests: { ...requests },
      relayedPeers: this.channels?.relayedPeers ?? [],
    }
  }

  get stats(): Stats {
    return this.node?.stats ?? statsBeforeStart
  }

  get peers(): ReadonlyMap<PeerName, Peer> {
    return new Map(this.node && peersOf(this.node, this.environment.clock()).map((peer) => [peer.name, peer]))
  }

  get members(): ReadonlyMap<PeerName, Peer> {
    return new Map(this.node && membersOf(this.node, this.environment.clock()).map((peer) => [peer.name, peer]))
  }

  namespace(name: string): Namespace {
    const { scheduler, clock, random } = this.environment
    const knowsMembers = (): boolean => this.tracker.hasJoined && this.node?.knowsMembers === true
    return {
      ...keySpace<AnyValues>(prefixOf(name), this.#parts),
      isCurrent$: (peer) => this.#isCurrent$(peer),
      membership$: this.#membership$,
      membersKnown$: this.streams.state$([changes.status], knowsMembers).pipe(filter(Boolean), take(1)),
      exchange$: (peer) => this.#exchange$(peer),
      report: this.driver.report,
      scheduler,
      clock,
      random,
    }
  }

  owner(key: string, options?: OwnerOptions): PeerName | undefined {
    return highestScoring(key, this.#candidates(checkedRole(key, options)))
  }

  owners(key: string, options?: OwnerOptions): readonly PeerName[] {
    return rankedByScore(key, this.#candidates(checkedRole(key, options)))
  }

  owner$(key: string, options?: OwnerOptions): Observable<PeerName | undefined> {
    const role = checkedRole(key, options)
    return this.streams
      .state$([changes.peers, changes.status], () => highestScoring(key, this.#candidates(role)))
      .pipe(
        skipWhile((owner) => owner === undefined),
        distinctUntilChanged(),
      )
  }

  suspect(peer: PeerName): void {
    this.driver.feed({ kind: 'suspected', peer })
  }

  /** The keys of a member, including the reserved ones, read on demand. */
  *allKeys(member: PeerName): Iterable<string> {
    for (const [key] of this.#keys.scan(member)) yield key
  }

  /** Emits when a member, also this node, has changed one of these keys; by default any key of the application. */
  changedKeys$(keys?: readonly string[]): Observable<Required<KeyChange>> {
    const { streams } = this
    const changes$: Observable<KeyChange> =
      keys === undefined
        ? merge(streams.updates$, streams.effects$('own-update')).pipe(filter(({ key }) => !isReserved(key)))
        : merge(...keys.map((key) => streams.changesOf$(key)))
    return changes$.pipe(map(({ peer = this.name, key }) => ({ peer, key })))
  }

  protected createChannels(node: GossipNode, bound: Address): NodeChannels {
    const { config, environment, driver, trafficCounter } = this
    const { keyring } = this.encryption
    return new NodeChannels({ gossip: this, node, config, environment, driver, bound, keyring, trafficCounter })
  }

  #candidates(role: string | undefined): readonly PeerName[] {
    const { node } = this
    if (node === undefined || !this.tracker.hasJoined || this.driver.isStopping) return []
    const isReady = this.status.kind === 'ready' && !this.isDraining
    const takesWork = isReady && !node.isObserver && !node.isViewStale(this.environment.clock())
    return this.#candidateLists.of(node, takesWork, role)
  }

  /** Asking costs a connection to the peer, so a node asks only while this stream has a subscriber. An observer cannot ask. */
  #isCurrent$(peer: PeerName): Observable<boolean> {
    const check = (): boolean => {
      const replica = this.tracker.hasJoined ? this.node?.peers.get(peer) : undefined
      if (replica?.status !== 'alive') return false
      if (this.node?.isObserver === true) return true
      if (replica.catchUp === undefined) this.driver.feed({ kind: 'catch-up', peer })
      return replica.maxVersion >= (replica.catchUp?.version ?? Infinity)
    }
    return this.streams.state$([changes.status, changes.peers, changes.copies], check).pipe(distinctUntilChanged())
  }

  #exchange$(peer: PeerName): Observable<never> {
    return defer(() => {
      if (this.node?.isObserver !== false) return EMPTY
      const id = ++this.#lastExchangeId
      const end$ = this.streams.effects$('exchanged').pipe(takeWhile((ended) => ended.id !== id))
      const start$ = of(0).pipe(tap(() => this.driver.feed({ kind: 'exchange', peer, id })))
      return merge(end$, start$).pipe(ignoreElements())
    })
  }

  /** A node computes phi only when asked, so this stream asks while it has a subscriber. */
  #phiSamples(): Observable<PhiSample> {
    const samples$ = this.streams.effects$('phi').pipe(map(({ phis }) => phis))
    const asking$ = interval(this.config.settings.evaluationIntervalMs, this.environment.scheduler).pipe(
      tap(() => this.driver.feed({ kind: 'sample' })),
      ignoreElements(),
      takeUntil(samples$.pipe(ignoreElements(), endWith('end'))),
    )
    return merge(samples$, asking$).pipe(share())
  }
}
