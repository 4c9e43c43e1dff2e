import { distinctUntilChanged, map, merge, type Observable, type Observer, share, type Unsubscribable } from 'rxjs'
import type { Config } from './options/config.js'
import { type Address, formatAddress } from '../core/lib/address.js'
import type { Failure, Heartbeat, MembershipEvent, Pressure, Round } from '../core/events.js'
import { noPressure } from '../core/flow-control/write-throttle.js'
import type { Codec } from '../core/protocol/codec.js'
import type { PeerName } from '../core/protocol/message.js'
import { LifecycleError } from '../lib/errors.js'
import type { NodeNetwork } from './channels.js'
import { jsonSizes } from '../network/wire/sizes.js'
import { currentState } from '../runtime/in-order.js'
import type { Diagnostic } from './diagnostic.js'
import type { GossipEnvironment } from './environment.js'
import { Lifecycle } from './lifecycle.js'
import type { GossipNode } from '../core/node.js'
import { type Stats, statsBeforeStart } from '../core/stats.js'
import { createNamespace } from './namespace.js'
import { OwnValues, sinkInto } from './own-values.js'
import { Ownership } from './ownership.js'
import { PeerViews, sameValues, valuesOf } from './peer-views.js'
import { type KeyChange, phiSamples, Streams } from './streams.js'
import type { Traffic } from './traffic.js'
import { TypedValues } from './typed-values.js'
import type {
  AnyValues,
  DrainOptions,
  Expiry,
  Gossip,
  LeaveOptions,
  Namespace,
  NodeStatus,
  OwnerOptions,
  Peer,
  PhiSample,
  Update,
  Writable,
} from './types.js'
import type { Json } from '../core/lib/json.js'

/** The object that `createGossip` returns. `Gossip` documents its members. */
export class GossipInstance<V extends object> implements Gossip<V> {
  readonly status$: Observable<NodeStatus>
  readonly updates$: Observable<Update<V>>
  readonly membership$: Observable<MembershipEvent>
  readonly failures$: Observable<Failure>
  readonly diagnostics$: Observable<Diagnostic>
  readonly rounds$: Observable<Round>
  readonly heartbeats$: Observable<Heartbeat>
  readonly peers$: Observable<ReadonlyMap<PeerName, Peer>>
  readonly members$: Observable<ReadonlyMap<PeerName, Peer>>
  readonly pressure$: Observable<Pressure>
  readonly phi$: Observable<PhiSample>
  readonly otherKeys$: Observable<ReadonlyMap<PeerName, readonly string[]>>

  readonly #values: TypedValues<V>
  readonly #streams: Streams<V>
  readonly #own: OwnValues<V>
  readonly #lifecycle: Lifecycle<V>
  readonly #views: PeerViews<V>
  readonly #ownership: Ownership
  #hasReportedLateWrite = false

  constructor(
    readonly config: Config,
    readonly environment: GossipEnvironment,
  ) {
    const values = new TypedValues<V>(config, jsonSizes)
    const streams = new Streams(values)
    this.#values = values
    this.#streams = streams
    this.#own = new OwnValues(values, config.settings.maxKeysPerPeer, environment.clock)
    this.#lifecycle = new Lifecycle(config, environment, streams, this.#own)
    this.#views = new PeerViews(() => this.node, values, environment.clock)

    this.status$ = this.#lifecycle.status.status$
    this.updates$ = streams.updates$
    this.membership$ = streams.membership$
    this.failures$ = streams.failures$
    this.diagnostics$ = streams.diagnostics$
    this.rounds$ = streams.rounds$
    this.heartbeats$ = streams.heartbeats$
    this.peers$ = streams.peerChanges$.pipe(currentState(() => this.peers))
    this.members$ = merge(streams.peerChanges$, streams.selfChanges$).pipe(currentState(() => this.members))
    const ownerChanges$ = merge(streams.peerChanges$, streams.selfChanges$, this.status$)
    this.#ownership = new Ownership(this.#lifecycle, ownerChanges$.pipe(share()))
    this.pressure$ = streams.pressure$.pipe(
      currentState((changed) => changed ?? this.node?.writes.pressure ?? noPressure),
    )
    this.otherKeys$ = this.#lifecycle.keys.otherKeys$
    const ask = (): void => this.#lifecycle.running?.sample()
    this.phi$ = phiSamples(streams.phi$, ask, config.settings.evaluationIntervalMs, environment.scheduler)
  }

  get name(): PeerName {
    return this.config.name ?? this.node?.own.name ?? formatAddress(this.address)
  }

  get address(): Address {
    if (this.node === undefined) throw new LifecycleError('the address is known after start(): await it first')
    return this.node.own.address
  }

  get status(): NodeStatus {
    return this.#lifecycle.status.current
  }

  get traffic(): Traffic {
    return this.#lifecycle.trafficCounter.traffic
  }

  get stats(): Stats {
    return this.node?.stats.read() ?? statsBeforeStart
  }

  start(): Promise<void> {
    return this.#lifecycle.start()
  }

  joined(): Promise<void> {
    return this.#lifecycle.joined()
  }

  drain(options?: DrainOptions): Promise<void> {
    return this.#lifecycle.draining.drain(options)
  }

  leave(options?: LeaveOptions): Promise<void> {
    return this.#lifecycle.leave(options)
  }

  delayLeave(name: string, isRunning: (isLeaving: boolean) => boolean): Unsubscribable {
    return this.#lifecycle.draining.addWork(name, isRunning)
  }

  stop(): Promise<void> {
    return this.#lifecycle.stop()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.leave()
  }

  set<K extends keyof V & string>(key: K, value: Writable<V[K]>, expiry?: Expiry): void {
    if (this.#lifecycle.isStopping) this.#reportLateWrite('set', key)
    else this.#own.set(key, value, expiry)
  }

  delete(key: keyof V & string): void {
    if (this.#lifecycle.isStopping) this.#reportLateWrite('delete', key)
    else this.#own.delete(key)
  }

  sink<K extends keyof V & string>(key: K): Observer<Writable<V[K]>> {
    this.#values.checkKey(key)
    return sinkInto(
      key,
      (value) => this.set(key, value),
      (diagnostic) => this.#lifecycle.report(diagnostic),
    )
  }

  get<K extends keyof V & string>(key: K): V[K] | undefined {
    return this.#own.get(key)
  }

  value<K extends keyof V & string>(peer: PeerName, key: K): V[K] | undefined {
    this.#values.checkKey(key)
    return this.#views.decoded(peer, key)?.value
  }

  entries(peer: PeerName): ReadonlyMap<keyof V & string, V[keyof V & string]> {
    return valuesOf(this.#views.entries(peer))
  }

  namespace(name: string): Namespace {
    const gossip = this as unknown as GossipInstance<AnyValues> // `V` does not apply to reserved keys
    return createNamespace(name, {
      gossip,
      updates$: gossip.#streams.allUpdates$,
      entries: (member, isWanted) => valuesOf(gossip.#views.entries(member, isWanted)),
      report: (diagnostic) => this.#lifecycle.report(diagnostic),
      scheduler: this.environment.scheduler,
      clock: this.environment.clock,
    })
  }

  get peers(): ReadonlyMap<PeerName, Peer> {
    return this.#views.peers()
  }

  owner(key: string, options?: OwnerOptions): PeerName | undefined {
    return this.#ownership.owner(key, options)
  }

  owners(key: string, options?: OwnerOptions): readonly PeerName[] {
    return this.#ownership.owners(key, options)
  }

  owner$(key: string, options?: OwnerOptions): Observable<PeerName | undefined> {
    return this.#ownership.owner$(key, options)
  }

  suspect(peer: PeerName): void {
    this.#lifecycle.running?.suspect(peer)
  }

  get members(): ReadonlyMap<PeerName, Peer> {
    return this.#views.members()
  }

  values$<K extends keyof V & string>(key: K): Observable<ReadonlyMap<PeerName, V[K]>> {
    this.#values.checkKey(key)
    return merge(this.#streams.changesOf$(key), this.#streams.peerChanges$).pipe(
      currentState(() => this.#views.byPeer(key)),
      distinctUntilChanged(sameValues),
      map(valuesOf),
    )
  }

  /** Starts synchronously over a transport that is already bound. Simulations call this instead of `start`. */
  run(bound: Address): void {
    this.#lifecycle.run(bound)
  }

  /** Like `entries`, with each value as the JSON that travels. */
  jsonEntries(member: PeerName): readonly (readonly [string, Json])[] {
    return [...this.#views.entries(member)].map(([key, { json }]) => [key, json])
  }

  /** Like `value`, with the JSON that travels. */
  jsonValue(member: PeerName, key: string): Json | undefined {
    return this.#views.decoded(member, key as keyof V & string)?.json
  }

  /** Emits when a member, also this node, has changed one of these keys; by default any key of the application. */
  changedKeys$(keys?: readonly string[]): Observable<Required<KeyChange>> {
    const streams = this.#streams
    const changes$ = keys === undefined ? streams.keyChanges$ : merge(...keys.map((key) => streams.changesOf$(key)))
    return changes$.pipe(map(({ peer = this.name, key }) => ({ peer, key })))
  }

  /** The state machine, for simulations and dashboards; `undefined` before `start`. */
  get node(): GossipNode | undefined {
    return this.#lifecycle.running?.node
  }

  /** For `openChannels`; `undefined` unless the node runs. */
  get network(): NodeNetwork | undefined {
    return this.#lifecycle.network
  }

  /** The wire format. See `Lifecycle.codec`. */
  codec(): Codec {
    return this.#lifecycle.codec()
  }

  /** A write after the stop does not throw: timers of the application often outlive the node, and would end the process. */
  #reportLateWrite(method: 'set' | 'delete', key: string): void {
    if (this.#hasReportedLateWrite) return
    this.#hasReportedLateWrite = true
    const message =
      `${method}(${JSON.stringify(key)}) after this node has stopped: this write and all later ones are ignored; ` +
      'stop writing when status$ emits "stopped"'
    this.#lifecycle.report({ kind: 'stopped', message, key })
  }
}
