import {
  count,
  defer,
  distinctUntilChanged,
  filter,
  firstValueFrom,
  interval,
  merge,
  take,
  takeUntil,
  throwIfEmpty,
} from 'rxjs'
import type { Address } from '../core/lib/address.js'
import type { GossipNode } from '../core/node.js'
import { rolesKey } from '../core/state/maps/peer-state.js'
import type { Effect } from '../core/state/journal.js'
import { inEmptyContext } from '../lib/async-context.js'
import { LifecycleError, NameConflictError } from '../lib/errors.js'
import { SharedTaskQueue } from '../lib/in-order.js'
import { listenOnFirstFree } from '../lib/ports.js'
import { messageOf, stackOf } from '../lib/show.js'
import type { Sessions, Transport } from '../network/transport/transport.js'
import { followAddresses } from './address-changes.js'
import type { NodeChannels } from './channels.js'
import { refuseLoopbackOnNetwork, refuseTooSmallMessages, selfAsOnlySeed, unencrypted } from './checks.js'
import { Draining, invalidTimeout, isTimeout } from './draining.js'
import { createNode, Driver } from './driver.js'
import type { GossipEnvironment } from './environment.js'
import type { DrainOptions, LeaveOptions, NodeStatus } from './lifecycle-types.js'
import { advertisedAddress } from './local-address.js'
import type { Config } from './options/config.js'
import { OwnValues } from './own-values.js'
import { nodeSessions } from './security/node-sessions.js'
import { NodeKeys } from './security/node-keys.js'
import { Starting } from './starting.js'
import { Shares } from './shares.js'
import { changes, States } from './states.js'
import { isAtLeast, Streams } from './streams.js'
import { TrafficCounter } from './traffic.js'
import { TypedValues } from './typed-values.js'

/** How long `stop` waits for a goodbye and other messages that are still being sent. */
const flushMs = 500

/**
 * How long `start` waits to learn whether the name is free. If no seed answers by then, the node goes on looking. While the node probes
 * a process that may hold the name, `start` waits for the result.
 */
const nameCheckMs = 1000

/** Below the 30 s after which Kubernetes kills a pod. On slow links, a handover to a peer that has just started takes over 8 s. */
const leaveTimeoutMs = 25_000

const isSettled = ({ kind }: NodeStatus): boolean => isAtLeast(kind, 'starting')

const asError = (cause: unknown): Error => (cause instanceof Error ? cause : new Error(messageOf(cause), { cause }))

const stoppedWhileStarting = 'stopped while starting'

/** The first node that listened with each transport. A second node that gets the same transport by mistake must not close it. */
const transportOwners = new WeakMap<Transport, object>()

/** The part of `GossipInstance` that puts a node together, starts it and stops it. `Gossip` documents the public members. */
export abstract class Lifecycle<V extends object> {
  readonly #queue = new SharedTaskQueue((cause) => this.#abort(cause))
  protected readonly states = new States(this.#queue)
  readonly trafficCounter = new TrafficCounter()
  protected readonly values: TypedValues<V>
  protected readonly streams: Streams<V>
  protected readonly driver: Driver
  protected readonly own: OwnValues<V>
  protected readonly keys: NodeKeys
  protected readonly starting: Starting
  protected readonly draining: Draining
  /** True from the first call of `drain` or `leave` on. The status follows when the node has handled its earlier inputs. */
  protected isDraining = false
  /** True from the first call of `stop` on. */
  protected isStopping = false

  readonly status$ = this.states.follow$([changes.status], () => this.status).pipe(distinctUntilChanged())
  readonly #stopped$ = this.status$.pipe(filter(({ kind }) => kind === 'stopped'))
  /** Emits once, also to later subscribers, and also if the node joins while it drains. */
  readonly #joined$ = this.states.follow$([changes.status], () => this.streams.hasJoined).pipe(filter(Boolean), take(1))
  protected readonly membersKnown$ = this.states
    .follow$([changes.status], () => this.streams.hasJoined && this.node?.knowsMembers === true)
    .pipe(filter(Boolean), take(1))
  #channels: NodeChannels | undefined
  #started: Promise<void> | undefined
  /** Why the node stops, unless the application asked for it. */
  #reason: Error | undefined
  #close: (() => void) | undefined
  readonly #closed = new Promise<void>((resolve, reject) => {
    this.#close = () => void this.#closeTransport().then(resolve, reject)
  })

  constructor(
    readonly config: Config,
    readonly environment: GossipEnvironment,
  ) {
    this.values = new TypedValues(config)
    this.streams = new Streams(this.states, this.values, () => this.node?.own)
    this.driver = new Driver(environment, this.#queue, {
      stepped: (effects) => this.#stepped(effects),
      reported: (diagnostic) => this.streams.report(diagnostic),
      failed: (cause) => this.#abort(cause),
    })
    this.own = new OwnValues(this.values, this.driver, new Shares(config.settings), environment.clock)
    this.keys = new NodeKeys(config, this.driver, this.states, environment.clock)
    this.starting = new Starting(this.driver, this.#stopped$, (state) => this.streams.delayReady(state))
    this.draining = new Draining(this.driver, this.#stopped$, environment.scheduler)
  }

  get status(): NodeStatus {
    return this.streams.status
  }

  /** The core of the node, for simulations and dashboards; `undefined` before `start`. */
  get node(): GossipNode | undefined {
    return this.driver.node
  }

  /** For `openChannels`; `undefined` unless the node runs. */
  get channels(): NodeChannels | undefined {
    return this.isStopping ? undefined : this.#channels
  }

  protected abstract createChannels(node: GossipNode, bound: Address): NodeChannels

  start(): Promise<void> {
    if (this.isStopping) {
      const message = 'this node has been stopped, or failed to start: make a new one with createGossip()'
      return Promise.reject(new LifecycleError(message))
    }
    // A request may start the node, but the port and the lookups outlive it.
    this.#started ??= inEmptyContext(() => this.#startOnce()).catch(async (cause: unknown) => {
      await this.#stopBecause(cause)
      throw cause
    })
    return this.#started
  }

  async joined(): Promise<void> {
    await firstValueFrom(this.#joined$, { defaultValue: undefined })
    const { kind, reason } = this.status
    if (kind === 'stopped') throw reason ?? new LifecycleError('this node has been stopped')
  }

  async ready(): Promise<void> {
    const isDecided = ({ kind, reason }: NodeStatus): boolean => reason !== undefined || isAtLeast(kind, 'ready')
    const { kind, reason } = await firstValueFrom(this.status$.pipe(filter(isDecided)), { defaultValue: this.status })
    if (kind === 'ready') return
    throw reason ?? new LifecycleError(`this node ${kind === 'draining' ? 'drains' : 'has been stopped'}`)
  }

  async drain({ timeoutMs }: DrainOptions = {}): Promise<void> {
    if (timeoutMs !== undefined && !isTimeout(timeoutMs)) throw invalidTimeout(timeoutMs)
    this.#beginToDrain()
    await this.draining.untilNoticed()
    if (timeoutMs !== undefined) await this.draining.untilAtRest$(timeoutMs, false).forEach(() => undefined)
  }

  leave({ timeoutMs = leaveTimeoutMs }: LeaveOptions = {}): Promise<void> {
    if (!isTimeout(timeoutMs)) return Promise.reject(invalidTimeout(timeoutMs))
    if (this.node === undefined || this.isStopping) return this.stop()
    this.#beginToDrain()
    // The subscribers of the status may begin a handover, so the wait begins after them.
    this.#queue.run(() =>
      this.driver.follow(this.draining.untilAtRest$(timeoutMs, true).pipe(count()), () => this.#sayGoodbye()),
    )
    return this.#closed
  }

  stop(): Promise<void> {
    if (this.isStopping) return this.#closed
    this.isStopping = true
    // Each part is a task of its own, so that an error in one does not keep the port open.
    this.#queue.runNow(() => {
      this.#queue.run(() => this.driver.close())
      this.#queue.run(() => this.keys.close())
      this.#queue.run(() => this.streams.reach({ kind: 'stopped', ...(this.#reason && { reason: this.#reason }) }))
      this.#queue.run(() => this.streams.complete())
      this.#queue.run(() => this.#close?.())
    })
    return this.#closed
  }

  /** Begins to gossip over a transport that is bound already. `start` calls this after binding, and a simulation instead of `start`. */
  run(bound: Address): void {
    const { config, environment, driver } = this
    const address = advertisedAddress(config, bound)
    refuseLoopbackOnNetwork(config, address)
    refuseTooSmallMessages(config, address)
    const now = environment.clock()
    const place = { advertised: address, bound }
    const node = createNode(config, place, environment.random, now)
    this.#channels = this.createChannels(node, bound)
    this.#started ??= Promise.resolve() // `start` has nothing left to do
    // As one task, so that the calls of subscribers follow all of this.
    this.#queue.runNow(() => {
      driver.start(node, config)
      // These are the first writes, so that peers learn them together with the node.
      if (this.starting.isPending) driver.command({ kind: 'starting', isOver: false })
      const { roles } = config
      if (roles.length > 0) driver.command({ kind: 'set', key: rolesKey, value: roles, expiresInMs: Infinity })
      if (this.isDraining) driver.command({ kind: 'drain' })
      this.#reach(node.hasJoined ? 'starting' : 'joining')
      this.keys.publish()
      this.own.start(now)
    })
    if (this.isStopping) return
    if (this.starting.isPending) driver.follow(this.starting.reports$(environment.scheduler), driver.report)
    followAddresses(node, driver, { ...environment, ...place, config, joined$: this.#joined$ })
    for (const found of [selfAsOnlySeed(config, address), unencrypted(config, place, environment.transport)]) {
      if (found !== undefined) driver.report(found)
    }
  }

  /** The wire format, encrypted if there are keys. Throws a `ConfigError` if the first list of keys has not arrived. */
  sessions(): Sessions {
    return nodeSessions(() => this.driver.node, this.keys.keyring, this.trafficCounter)
  }

  async #startOnce(): Promise<void> {
    await this.#listen()
    const isUncontested = (): boolean => this.node?.isNameContested !== true
    const timeout$ = interval(nameCheckMs, this.environment.scheduler).pipe(filter(isUncontested))
    await firstValueFrom(merge(this.status$.pipe(filter(isSettled)), timeout$), { defaultValue: undefined })
    if (this.#reason !== undefined) throw this.#reason
  }

  async #listen(): Promise<void> {
    const { config, environment } = this
    this.#reach('joining')
    if (!transportOwners.has(environment.transport)) transportOwners.set(environment.transport, this)
    await this.#unlessStopped(() => this.keys.open())
    const sessions = this.sessions()
    const listen = (port: number): Promise<Address> =>
      this.#unlessStopped(() => environment.transport.listen(sessions, { host: config.host, port }))
    const bound = await listenOnFirstFree(config.ports, listen)
    if (this.isStopping) throw new LifecycleError(stoppedWhileStarting)
    this.run(bound)
  }

  /** Runs one step of the start. Rejects as soon as the node stops, because the step may wait for keys or certificates without a limit. */
  #unlessStopped<T>(step: () => Promise<T>): Promise<T> {
    const stopped = (): Error => new LifecycleError(stoppedWhileStarting)
    // eslint-disable-next-line rxjs-x/no-ignored-default-value -- `throwIfEmpty` handles the empty stream
    return firstValueFrom(defer(step).pipe(takeUntil(this.#stopped$), throwIfEmpty(stopped)))
  }

  #stepped(effects: readonly Effect[]): void {
    for (const effect of effects) if (effect.kind === 'own-update' && !effect.isSet) this.own.changed(effect.key)
    this.streams.emit(effects)
    const yielded = effects.find((effect) => effect.kind === 'yielded')
    if (yielded !== undefined) void this.#stopBecause(new NameConflictError(yielded.message, yielded.rival))
  }

  #reach(kind: NodeStatus['kind']): void {
    this.#queue.run(() => this.streams.reach({ kind }))
  }

  #beginToDrain(): void {
    if (this.isDraining || this.isStopping) return
    this.isDraining = true
    if (this.node === undefined) this.#reach('draining')
    else this.driver.command({ kind: 'drain' })
  }

  /** As one task, so that no write of a subscriber follows the goodbye. */
  #sayGoodbye(): void {
    this.#queue.runNow(() => {
      this.driver.command({ kind: 'leave' })
      void this.stop()
    })
  }

  /** Stops as `stop` does. If the transport cannot close, `stop` tells its caller; that must not hide the reason given here. */
  #stopBecause(cause: unknown): Promise<void> {
    if (!this.isStopping) this.#reason = asError(cause)
    return this.stop().catch(() => undefined)
  }

  /** The core or a part of the environment threw. The state is no longer reliable, so the node stops. The process continues. */
  #abort(cause: unknown): void {
    this.#reason ??= asError(cause)
    this.driver.close()
    const message =
      'this node stops because of an unexpected error; create a new node, and report a bug unless the error comes from a ' +
      `custom transport or environment: ${stackOf(cause)}`
    this.driver.report({ kind: 'internal-error', message })
    void this.#stopBecause(cause)
  }

  async #closeTransport(): Promise<void> {
    const { transport } = this.environment
    const isOwner = (transportOwners.get(transport) ?? this) === this
    await Promise.all([this.#channels?.close(), isOwner ? transport.close(flushMs) : undefined])
  }
}
