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
  takeUntil,
  takeWhile,
  tap,
  type Unsubscribable,
} from 'rxjs'
import type { Failure } from '../core/state/events.js'
import { noPressure } from '../core/state/own/write-throttle.js'
import { type Address, formatAddress } from '../core/lib/address.js'
import type { Json } from '../core/lib/json.js'
import type { GossipNode } from '../core/node.js'
import type { PeerName } from '../core/state/messages/message.js'
import { type Stats, statsBeforeStart } from '../core/stats.js'
import { LifecycleError } from '../lib/errors.js'
import { highestScoring, rankedByScore } from '../lib/hash.js'
import { NodeChannels } from './channels.js'
import { Lifecycle } from './lifecycle.js'
import type { DelayLeaveOptions, Work } from './lifecycle-types.js'
import { isReserved, prefixOf, unreserved } from './namespace.js'
import { sinkInto } from './own-values.js'
import { Candidates, checkedRole } from './ownership.js'
import { memberFilter, PeerViews, sameValues, valuesOf } from './peer-views.js'
import { changes } from './states.js'
import type { KeyChange } from './streams.js'
import type { Traffic } from './traffic.js'
import type {
  AnyValues,
  Expiry,
  Gossip,
  Namespace,
  OwnerOptions,
  Peer,
  PhiSample,
  Sink,
  ValuesOptions,
  Writable,
} from './types.js'

const ofApplication = <T extends KeyChange>() => filter<T>(({ key }) => !isReserved(key))

/** The object that `createGossip` returns. `Gossip` documents its members. */
export class GossipInstance<V extends object> extends Lifecycle<V> implements Gossip<V> {
  readonly peers$ = this.states.follow$([changes.peers], () => this.peers)
  readonly members$ = this.states.follow$([changes.peers, changes.self], () => this.members)
  readonly pressure$ = this.states.follow$([changes.pressure], () => this.node?.writes.pressure ?? noPressure)
  readonly otherKeys$ = this.keys.otherKeys$

  readonly updates$ = this.streams.events$('updates').pipe(ofApplication())
  readonly membership$ = this.streams.events$('membership')
  readonly failures$ = this.membership$.pipe(filter((event): event is Failure => event.kind === 'failed'))
  readonly diagnostics$ = this.streams.events$('diagnostics')
  readonly rounds$ = this.streams.events$('rounds')
  readonly heartbeats$ = this.streams.events$('heartbeats')
  readonly phi$ = this.#phiSamples()

  readonly #views = new PeerViews(() => this.node, this.values, this.environment.clock)
  readonly #candidateLists = new Candidates(this.states.follow$([changes.peers, changes.self], () => undefined))
  #hasReportedLateWrite = false
  #lastExchangeId = 0

  get name(): PeerName {
    return this.config.name ?? this.node?.own.name ?? formatAddress(this.address)
  }

  get address(): Address {
    if (this.node === undefined) throw new LifecycleError('the address is known after start(): await it first')
    return this.node.own.address
  }

  get traffic(): Traffic {
    return { ...this.trafficCounter.traffic, relayedPeers: this.channels?.relayedPeers ?? [] }
  }

  get stats(): Stats {
    return this.node?.stats ?? statsBeforeStart
  }

  delayReady(name: string, work: Work): void {
    this.starting.add(name, work)
  }

  delayLeave(name: string, work: Work, options?: DelayLeaveOptions): Unsubscribable {
    return this.draining.add(name, work, options)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.leave()
  }

  set<K extends keyof V & string>(key: K, value: Writable<V[K]>, expiry?: Expiry): void {
    this.#set(unreserved(key), value, expiry)
  }

  delete(key: keyof V & string): void {
    this.#delete(unreserved(key))
  }

  sink<K extends keyof V & string>(key: K): Sink<Writable<V[K]>> {
    this.values.checkKey(unreserved(key))
    return sinkInto(key, (value) => this.set(key, value), this.driver.report)
  }

  get<K extends keyof V & string>(key: K): V[K] | undefined {
    return this.own.get(unreserved(key))
  }

  value<K extends keyof V & string>(peer: PeerName, key: K): V[K] | undefined {
    return this.#value(peer, unreserved(key))
  }

  entries(peer: PeerName): ReadonlyMap<keyof V & string, V[keyof V & string]> {
    return valuesOf(this.#views.entries(peer)) as Map<keyof V & string, V[keyof V & string]>
  }

  namespace(name: string): Namespace {
    const gossip = this as unknown as GossipInstance<AnyValues> // `V` does not apply to reserved keys
    const prefix = prefixOf(name)
    const { scheduler, clock, random } = this.environment
    return {
      set: (key, value, expiry) => gossip.#set(prefix + key, value, expiry),
      delete: (key) => gossip.#delete(prefix + key),
      get: (key) => gossip.own.get(prefix + key),
      value: (member, key) => gossip.#value(member, prefix + key),
      values$: (key, options) => gossip.#values$(prefix + key, options),
      entries: (member) => valuesOf(this.#views.entries(member, prefix)) as Map<string, Json>,
      scan: (member) => this.#views.scan(member, prefix),
      updates$: gossip.streams.events$('updates').pipe(
        filter(({ key }) => key.startsWith(prefix)),
        map((update) => ({ ...update, key: update.key.slice(prefix.length) })),
      ),
      isCurrent$: (peer) => this.#isCurrent$(peer),
      membership$: this.streams.events$('membership'),
      membersKnown$: this.membersKnown$,
      exchange$: (peer) => this.#exchange$(peer),
      report: this.driver.report,
      scheduler,
      clock,
      random,
    }
  }

  get peers(): ReadonlyMap<PeerName, Peer> {
    return this.#views.peers()
  }

  owner(key: string, options?: OwnerOptions): PeerName | undefined {
    return highestScoring(key, this.#candidates(checkedRole(key, options)))
  }

  owners(key: string, options?: OwnerOptions): readonly PeerName[] {
    return rankedByScore(key, this.#candidates(checkedRole(key, options)))
  }

  owner$(key: string, options?: OwnerOptions): Observable<PeerName | undefined> {
    const role = checkedRole(key, options)
    return this.states
      .follow$([changes.peers, changes.status], () => highestScoring(key, this.#candidates(role)))
      .pipe(
        skipWhile((owner) => owner === undefined),
        distinctUntilChanged(),
      )
  }

  suspect(peer: PeerName): void {
    this.driver.feed({ kind: 'suspected', peer })
  }

  get members(): ReadonlyMap<PeerName, Peer> {
    return this.#views.members()
  }

  values$<K extends keyof V & string>(key: K, options?: ValuesOptions): Observable<ReadonlyMap<PeerName, V[K]>> {
    return this.#values$(unreserved(key), options)
  }

  /** The keys of a member, including the reserved ones, read on demand. */
  *allKeys(member: PeerName): Iterable<string> {
    for (const [key] of this.#views.scan(member, '')) yield key
  }

  /** Like `value`, but `undefined` for a key that the application may not use. */
  visibleValue(member: PeerName, key: string): unknown {
    return isReserved(key) ? undefined : this.#views.decoded(member, key as keyof V & string)?.value
  }

  /** Emits when a member, also this node, has changed one of these keys; by default any key of the application. */
  changedKeys$(keys?: readonly string[]): Observable<Required<KeyChange>> {
    const { streams } = this
    const changes$ =
      keys === undefined
        ? streams.events$('keyChanges').pipe(ofApplication())
        : merge(...keys.map((key) => streams.changesOf$(key)))
    return changes$.pipe(map(({ peer = this.name, key }) => ({ peer, key })))
  }

  protected createChannels(node: GossipNode, bound: Address): NodeChannels {
    const { config, environment, driver, trafficCounter } = this
    const { keyring } = this.keys
    return new NodeChannels({ gossip: this, node, config, environment, driver, bound, keyring, trafficCounter })
  }

  // These four also take reserved keys, so only a namespace may call them with a key of its choice.

  #set(key: string, value: unknown, expiry?: Expiry): void {
    if (this.isStopping) this.#reportLateWrite('set', key)
    else this.own.set(key, value, expiry)
  }

  #delete(key: keyof V & string): void {
    if (this.isStopping) this.#reportLateWrite('delete', key)
    else this.own.delete(key)
  }

  #value<K extends keyof V & string>(peer: PeerName, key: K): V[K] | undefined {
    this.values.checkKey(key)
    return this.#views.decoded(peer, key)?.value
  }

  #values$<K extends keyof V & string>(key: K, options?: ValuesOptions): Observable<ReadonlyMap<PeerName, V[K]>> {
    this.values.checkKey(key)
    const counts = memberFilter(options)
    return this.states
      .follow$([key, changes.peers, changes.self], () => this.#views.byPeer(key, counts))
      .pipe(distinctUntilChanged(sameValues), map(valuesOf))
  }

  #candidates(role: string | undefined): readonly PeerName[] {
    const { node } = this
    if (node === undefined || !this.streams.hasJoined || this.isStopping) return []
    const isReady = this.status.kind === 'ready' && !this.isDraining
    const takesWork = isReady && !node.isObserver && !node.isViewStale(this.environment.clock())
    return this.#candidateLists.of(node, takesWork, role)
  }

  /** Asking costs a connection to the peer, so a node asks only while this stream has a subscriber. An observer cannot ask. */
  #isCurrent$(peer: PeerName): Observable<boolean> {
    const check = (): boolean => {
      const replica = this.streams.hasJoined ? this.node?.peers.get(peer) : undefined
      if (replica?.status !== 'alive') return false
      if (this.node?.isObserver === true) return true
      if (replica.catchUp === undefined) this.driver.feed({ kind: 'catch-up', peer })
      return replica.maxVersion >= (replica.catchUp?.version ?? Infinity)
    }
    return this.states.follow$([changes.status, changes.peers, changes.copies], check).pipe(distinctUntilChanged())
  }

  #exchange$(peer: PeerName): Observable<never> {
    return defer(() => {
      if (this.node?.isObserver !== false) return EMPTY
      const id = ++this.#lastExchangeId
      const end$ = this.streams.events$('exchanges').pipe(takeWhile((ended) => ended !== id))
      const start$ = of(0).pipe(tap(() => this.driver.feed({ kind: 'exchange', peer, id })))
      return merge(end$, start$).pipe(ignoreElements())
    })
  }

  /** A node computes phi only when asked, so this stream asks while it has a subscriber. */
  #phiSamples(): Observable<PhiSample> {
    const samples$ = this.streams.events$('phi')
    const asking$ = interval(this.config.settings.evaluationIntervalMs, this.environment.scheduler).pipe(
      tap(() => this.driver.feed({ kind: 'sample' })),
      ignoreElements(),
      takeUntil(samples$.pipe(ignoreElements(), endWith('end'))),
    )
    return merge(samples$, asking$).pipe(share())
  }

  /** A write after the stop does not throw: timers of the application often outlive the node, and would end the process. */
  #reportLateWrite(method: 'set' | 'delete', key: string): void {
    if (this.#hasReportedLateWrite) return
    this.#hasReportedLateWrite = true
    const message =
      `${method}(${JSON.stringify(key)}) after this node has stopped: this write and all later ones are ignored; ` +
      'stop writing when status$ emits "stopped"'
    this.driver.report({ kind: 'stopped', message, key })
  }
}
