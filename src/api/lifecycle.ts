import {
  auditTime,
  defer,
  filter,
  firstValueFrom,
  interval,
  merge,
  queueScheduler,
  skip,
  takeUntil,
  tap,
  throwIfEmpty,
} from 'rxjs'
import type { Config } from './options/config.js'
import type { Address } from '../core/lib/address.js'
import type { Diagnostic as Reported } from '../core/events.js'
import type { Codec } from '../core/protocol/codec.js'
import type { GossipNode } from '../core/node.js'
import type { Effect } from '../core/step.js'
import { LifecycleError, NameConflictError } from '../lib/errors.js'
import { listenOnFirstFree } from '../lib/ports.js'
import { refuseLoopbackOnNetwork, refuseTooSmallMessages, selfAsOnlySeed, unencrypted } from './checks.js'
import type { NodeNetwork } from './channels.js'
import { sharedByTransport } from '../network/transport/tcp/tcp-port.js'
import { codecOf } from './security/codec-of.js'
import type { GossipEnvironment } from './environment.js'
import { advertisedAddress, isDiscovered, movedHost, type Place } from './local-address.js'
import { seedLists } from './seeds.js'
import { NodeKeys } from './security/node-keys.js'
import { type OwnValues } from './own-values.js'
import { Running } from './running.js'
import { Draining, invalidTimeout, isTimeout } from './draining.js'
import { StatusStream } from './status.js'
import { type Streams } from './streams.js'
import { TrafficCounter } from './traffic.js'
import type { LeaveOptions, NodeStatus } from './types.js'
import type { Transport } from '../network/transport/transport.js'
import { messageOf, stackOf } from '../lib/show.js'

/** How long `stop` waits for a goodbye and other messages that are still being sent. */
const flushMs = 500

/**
 * How long `start` waits to learn whether the name is free. If no seed answers by then, the node goes on looking. While the node probes
 * a process that may hold the name, `start` waits for the result.
 */
const nameCheckMs = 1000

/** How often a node checks that the machine still has the discovered address. A new DHCP lease or another network changes it. */
const addressCheckMs = 5000
const promptCheckMs = 100

/** Below the 10 s after which Docker kills a container, so that the goodbye is still sent. */
const leaveTimeoutMs = 8000

const isSettled = ({ kind }: NodeStatus): boolean => kind !== 'idle' && kind !== 'joining'

const asError = (cause: unknown): Error => (cause instanceof Error ? cause : new Error(messageOf(cause), { cause }))

const stoppedWhileStarting = 'stopped while starting'

/** The first node that listened with each transport. A second node that gets the same transport by mistake must not close it. */
const transportOwners = new WeakMap<Transport, object>()

/** Starts and stops a node. While the node runs, this class subscribes to the protocol and carries out its effects. */
export class Lifecycle<V extends object> {
  readonly status = new StatusStream()
  readonly keys: NodeKeys
  readonly draining: Draining
  readonly trafficCounter = new TrafficCounter()
  #running: Running | undefined
  #bound: Address | undefined
  #starting: Promise<void> | undefined
  #isStopping = false
  /** Why the node stops, unless the application asked for it. */
  #reason: Error | undefined
  #close: (() => void) | undefined
  readonly #closed = new Promise<void>((resolve, reject) => {
    this.#close = () => void this.#closeTransport().then(resolve, reject)
  })

  constructor(
    private readonly config: Config,
    private readonly environment: GossipEnvironment,
    private readonly streams: Streams<V>,
    private readonly own: OwnValues<V>,
  ) {
    this.keys = new NodeKeys(config, streams.peerChanges$, environment.clock, (diagnostic) => this.report(diagnostic))
    this.draining = new Draining(this, this.status, environment.scheduler, (diagnostic) => this.report(diagnostic))
  }

  /** `undefined` until the transport is bound. */
  get running(): Running | undefined {
    return this.#running
  }

  get network(): NodeNetwork | undefined {
    const [bound, running] = [this.#bound, this.#running]
    if (bound === undefined || running === undefined || this.isStopping) return undefined
    return {
      bound,
      keyring: this.keys.keyring,
      trafficCounter: this.trafficCounter,
      report: (diagnostic) => this.report(diagnostic),
      reportProblem: (problem) => running.reportProblem(problem),
    }
  }

  /** True from the first call of `stop` on. */
  get isStopping(): boolean {
    return this.#isStopping
  }

  get joinedNode(): GossipNode | undefined {
    const node = this.#running?.node
    return node?.hasJoined === true && !this.isStopping ? node : undefined
  }

  get takesWork(): boolean {
    if (this.draining.hasBegun || this.config.settings.isObserver) return false
    return this.#running?.node.isViewStale(this.environment.clock()) === false
  }

  start(): Promise<void> {
    if (this.isStopping) {
      const message = 'this node has been stopped, or failed to start: make a new one with createGossip()'
      return Promise.reject(new LifecycleError(message))
    }
    this.#starting ??= this.#startOnce().catch(async (cause: unknown) => {
      await this.#stopBecause(cause)
      throw cause
    })
    return this.#starting
  }

  async joined(): Promise<void> {
    await firstValueFrom(this.status.joined$.pipe(takeUntil(this.status.stopped$)), { defaultValue: undefined })
    const { kind, reason } = this.status.current
    if (kind === 'stopped') throw reason ?? new LifecycleError('this node has been stopped')
  }

  leave({ timeoutMs = leaveTimeoutMs }: LeaveOptions = {}): Promise<void> {
    if (!isTimeout(timeoutMs)) return Promise.reject(invalidTimeout(timeoutMs))
    const running = this.#running
    if (running === undefined || this.isStopping) return this.stop()
    this.draining.beforeGoodbye$(timeoutMs).subscribe({
      error: (cause: unknown) => this.#abort(cause),
      complete: () => {
        if (!this.isStopping) running.command({ kind: 'leave' })
        void this.stop()
      },
    })
    return this.#closed
  }

  stop(): Promise<void> {
    if (!this.#isStopping) {
      this.#isStopping = true
      if (this.#running === undefined) queueScheduler.schedule(() => this.#end())
      else this.#running.stop()
    }
    return this.#closed
  }

  /** Begins to gossip over a transport that is bound already. `start` calls this after binding. */
  run(bound: Address): void {
    const { config, environment } = this
    const address = advertisedAddress(config, bound)
    refuseLoopbackOnNetwork(config, address)
    refuseTooSmallMessages(config, address)
    const now = environment.clock()
    const place = { advertised: address, bound }
    const running = new Running(config, environment, place, now)
    this.#running = running
    this.#bound = bound
    this.#starting ??= Promise.resolve() // `start` has nothing left to do
    running
      .steps$()
      .pipe(tap((effects) => effects.forEach((effect) => this.#carryOut(running, effect))))
      .subscribe({ error: (cause: unknown) => this.#abort(cause), complete: () => this.#end() })
    running.publishRoles()
    if (this.draining.hasBegun) running.command({ kind: 'drain' })
    this.status.reach({ kind: running.node.hasJoined ? 'joined' : 'joining' })
    this.streams.changeSelf()
    this.keys.run(running)
    this.own.start(running, now)
    if (!this.isStopping) this.#followSeeds(running, place)
    if (isDiscovered(config, bound)) this.#watchAddress(running, bound)
    for (const found of [selfAsOnlySeed(config, address), unencrypted(config, place, environment.transport)]) {
      if (found !== undefined) running.report(found)
    }
  }

  /** The wire format, encrypted if there are keys. Throws a `ConfigError` if the first list of keys has not arrived. */
  codec(): Codec {
    return this.trafficCounter.counted(codecOf(this.config, this.keys.keyring, () => this.environment.clock().wallMs))
  }

  /** Reports in order: after all subscribers have received the event that caused the report. */
  report(diagnostic: Reported): void {
    if (this.#running === undefined || this.isStopping) {
      queueScheduler.schedule(() => this.streams.report(diagnostic))
    } else this.#running.report(diagnostic)
  }

  async #startOnce(): Promise<void> {
    await this.#listen()
    const isUncontested = (): boolean => this.#running?.node.isNameContested !== true
    const timeout$ = interval(nameCheckMs, this.environment.scheduler).pipe(filter(isUncontested))
    await firstValueFrom(merge(this.status.status$.pipe(filter(isSettled)), timeout$), { defaultValue: undefined })
    if (this.#reason !== undefined) throw this.#reason
  }

  async #listen(): Promise<void> {
    const { config, environment } = this
    this.status.reach({ kind: 'joining' })
    if (!transportOwners.has(environment.transport)) transportOwners.set(environment.transport, this)
    await this.#unlessStopped(() => this.keys.open())
    const codec = this.codec()
    const listen = (port: number): Promise<Address> =>
      this.#unlessStopped(() => environment.transport.listen(codec, { host: config.host, port }))
    const bound = await listenOnFirstFree(config.ports, listen)
    if (this.isStopping) throw new LifecycleError(stoppedWhileStarting)
    this.run(bound)
  }

  /** Runs one step of the start. Rejects as soon as the node stops, because the step may wait for keys or certificates without a limit. */
  #unlessStopped<T>(step: () => Promise<T>): Promise<T> {
    const stopped = (): Error => new LifecycleError(stoppedWhileStarting)
    // eslint-disable-next-line rxjs-x/no-ignored-default-value -- `throwIfEmpty` handles the empty stream
    return firstValueFrom(defer(step).pipe(takeUntil(this.status.stopped$), throwIfEmpty(stopped)))
  }

  #followSeeds(running: Running, place: Place): void {
    const { config } = this
    const report = (diagnostic: Reported): void => this.report(diagnostic)
    const hasJoined = (): boolean => running.node.hasJoined
    seedLists({ ...this.environment, ...place, config, joined$: this.status.joined$, hasJoined, report })
      .pipe(skip(config.seedSource === undefined ? 1 : 0), takeUntil(this.status.stopped$)) // the node was created with the fixed seeds
      .subscribe({ next: (seeds) => running.replaceSeeds(seeds), error: (cause: unknown) => this.#abort(cause) })
  }

  #watchAddress(running: Running, bound: Address): void {
    const check = (): void => {
      try {
        const host = movedHost(running.node.own.address, bound)
        if (host === undefined) return
        sharedByTransport.get(bound)?.port?.resetConnections()
        running.moveTo(Object.freeze({ host, port: bound.port }))
        this.streams.changeSelf()
      } catch (cause) {
        running.report({ kind: 'transport', message: `the node keeps its address for now: ${messageOf(cause)}` })
      }
    }
    const { scheduler } = this.environment
    // Listing the interfaces costs too much CPU to do it every second. After a move, the first unanswered probe prompts the check.
    merge(interval(addressCheckMs, scheduler), running.evaluations$.pipe(auditTime(promptCheckMs, scheduler)))
      .pipe(takeUntil(this.status.stopped$))
      .subscribe({ next: check, error: (cause: unknown) => this.#abort(cause) })
  }

  #carryOut(running: Running, effect: Effect): void {
    running.perform(effect)
    this.streams.emit(effect)
    this.keys.take(effect)
    if (effect.kind === 'joined' || effect.kind === 'draining') {
      this.status.reach({ kind: effect.kind })
      if (this.draining.hasBegun) this.streams.changeSelf()
    }
    if (effect.kind === 'yielded') void this.#stopBecause(new NameConflictError(effect.message, effect.rival))
  }

  /** Stops as `stop` does. If the transport cannot close, `stop` tells its caller; that must not hide the reason given here. */
  #stopBecause(cause: unknown): Promise<void> {
    if (!this.isStopping) this.#reason = asError(cause)
    return this.stop().catch(() => undefined)
  }

  /** All subscribers have received everything: completes the streams and closes the transport. */
  #end(): void {
    const reason = this.#reason
    this.keys.close()
    this.streams.complete()
    this.status.reach(reason === undefined ? { kind: 'stopped' } : { kind: 'stopped', reason })
    this.#close?.()
  }

  /** The core or a part of the environment threw. The state is no longer reliable, so the node stops. The process continues. */
  #abort(cause: unknown): void {
    this.#reason ??= asError(cause)
    void this.#stopBecause(cause)
    const message =
      'this node stops because of an unexpected error; create a new node, and report a bug unless the error comes from a ' +
      `custom transport or environment: ${stackOf(cause)}`
    this.report({ kind: 'internal-error', message })
    this.#end()
  }

  async #closeTransport(): Promise<void> {
    const { transport } = this.environment
    if ((transportOwners.get(transport) ?? this) === this) await transport.close(flushMs)
  }
}
