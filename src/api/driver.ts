import { isLeft } from 'fp-ts/lib/Either.js'
import { map, merge, type Observable, Subject, Subscription, tap } from 'rxjs'
import type { Diagnostic } from '../core/state/events.js'
import { makeGeneration } from '../core/state/generation.js'
import { formatAddress } from '../core/lib/address.js'
import type { Instant } from '../core/lib/clock.js'
import type { Random } from '../core/lib/random.js'
import { GossipNode } from '../core/node.js'
import type { Command, Input } from '../core/inputs.js'
import type { Effect } from '../core/state/journal.js'
import type { NodeIdentity } from '../core/state/node-state.js'
import type { TaskQueue } from '../lib/in-order.js'
import type { Received } from '../network/transport/transport.js'
import { jsonSizes } from '../network/wire/messages.js'
import type { GossipEnvironment } from './environment.js'
import type { Place } from './local-address.js'
import type { Config } from './options/config.js'
import { problemInput } from './problem-input.js'
import { admitted } from './security/admission.js'
import { describeSeeds } from './seed-lookup.js'

/** The identity of a new generation. */
export const identityOf = (config: Config, place: Place, random: Random, now: Instant): NodeIdentity => ({
  name: config.name ?? formatAddress(place.advertised),
  address: place.advertised,
  generation: makeGeneration(now.wallMs, random),
  seeds: config.seedSource === undefined ? describeSeeds(config.seeds, place) : undefined,
})

/** Creates the node of a new generation. */
export const createNode = (config: Config, place: Place, random: Random, now: Instant): GossipNode =>
  new GossipNode({ settings: config.settings, random, sizes: jsonSizes }, identityOf(config, place, random, now), now)

/** One day. Node's timers overflow after 24 days. */
const maxDelayMs = 86_400_000

/** Gets what a node tells the application. Each call happens in a task of the node's queue. */
export interface DriverListener {
  /** The effects of one step, after its messages have been sent. */
  readonly stepped: (effects: readonly Effect[]) => void
  /** A diagnostic from before the start or after the stop, when no node takes it. */
  readonly reported: (diagnostic: Diagnostic) => void
  /** A source of inputs has failed. */
  readonly failed: (cause: unknown) => void
}

/** Runs the node: feeds it one input at a time, sends its messages, and wakes it at its next deadline. */
export class Driver {
  /** A private field, so that logging a gossip object does not print the state of the cluster. */
  #node: GossipNode | undefined
  readonly #unanswered = new Subject<void>()
  /** Emits when a peer does not answer in time. */
  readonly unanswered$ = this.#unanswered.asObservable()
  readonly #sources = new Subscription()
  /** The timer for the next deadline. */
  #timer: { readonly wakeMs: number; readonly action: Subscription } | undefined
  /** Set while a deadline before that of the timer has passed, and the node waits for the end of the turn. */
  #immediate: Subscription | undefined
  #isClosed = false

  constructor(
    private readonly environment: GossipEnvironment,
    readonly queue: TaskQueue,
    private readonly listener: DriverListener,
  ) {}

  /** `undefined` before `start`. */
  get node(): GossipNode | undefined {
    return this.#node
  }

  /** Connects a node to the transport, which is bound already. */
  start(node: GossipNode, config: Config): void {
    const { transport } = this.environment
    this.#node = node
    const received$ = admitted(transport.received$, config.admit)
    const inputs$ = merge(received$.pipe(map(receivedInput)), transport.problems$.pipe(map(problemInput)))
    this.follow(inputs$, (input) => this.feed(input))
    this.#wakeAt(node.nextWakeMs, this.environment.clock())
  }

  /** Subscribes to a source until the node stops. An error of the source, or of `next`, stops the node. */
  follow<T>(source$: Observable<T>, next: (value: T) => void): void {
    const error = (cause: unknown): void => this.queue.run(() => this.listener.failed(cause))
    this.#sources.add(source$.pipe(tap(next)).subscribe({ error }))
  }

  /** Lets the node handle an input after the earlier ones. Does nothing unless the node runs by then. */
  feed(input: Input): void {
    this.queue.run(() => this.#step(input))
  }

  command(command: Command): void {
    this.feed({ kind: 'command', command })
  }

  /** Reports in order: after all subscribers have received the event that caused the report. */
  readonly report = (diagnostic: Diagnostic): void =>
    this.queue.run(() => {
      if (this.node === undefined || this.#isClosed) this.listener.reported(diagnostic)
      else this.#step({ kind: 'reported', diagnostic })
    })

  /** The node takes no further step, not even for inputs that wait. */
  close(): void {
    this.#isClosed = true
    // A task of its own, because the teardown of a custom transport may throw.
    this.queue.run(() => {
      this.#timer?.action.unsubscribe()
      this.#immediate?.unsubscribe()
      this.#sources.unsubscribe()
    })
  }

  #step(input: Input, now = this.environment.clock()): void {
    const { node, environment } = this
    if (node === undefined || this.#isClosed) return
    const effects = node.step(input, now)
    environment.watch(node, input, effects)
    for (const effect of effects) this.#perform(effect)
    this.#wakeAt(node.nextWakeMs, now)
    this.listener.stepped(effects)
  }

  /** Carries out the effects that concern the network. */
  #perform(effect: Effect): void {
    const { transport } = this.environment
    if (effect.kind === 'send') transport.send(effect.to, effect.message, effect.route)
    else if (effect.kind === 'reply') effect.origin.reply(effect.message)
    else if (effect.kind === 'unanswered') this.#unanswered.next()
    else if (effect.kind === 'membership' && ['joined', 'restarted'].includes(effect.event.kind)) {
      transport.prefetch?.(effect.event.address.host)
    }
  }

  /**
   * This is `switchMap` to a timer, by hand: a busy node sets a deadline for each message, and the operators make five subscriptions for
   * each. A deadline that has passed leaves the timer running, because the node usually returns to that timer's deadline afterwards.
   * A timer that is overdue gets no second one beside it, which would add to the work of an overloaded process.
   */
  #wakeAt(wakeMs: number, { monotonicMs }: Instant): void {
    const { clock, scheduler } = this.environment
    const isTimerAhead = this.#timer !== undefined && this.#timer.wakeMs > monotonicMs
    if (wakeMs <= monotonicMs && isTimerAhead) {
      this.#immediate ??= scheduler.schedule(() => this.#wake(() => (this.#immediate = undefined)))
    } else if (wakeMs !== this.#timer?.wakeMs) {
      this.#timer?.action.unsubscribe()
      const delayMs = Math.max(0, Math.min(maxDelayMs, Math.ceil(wakeMs - clock().monotonicMs)))
      this.#timer = { wakeMs, action: scheduler.schedule(() => this.#wake(() => (this.#timer = undefined)), delayMs) }
    }
  }

  #wake(forgetTimer: () => void): void {
    forgetTimer()
    this.queue.run(() => {
      if (this.node === undefined || this.#isClosed) return
      const [{ nextWakeMs }, now] = [this.node, this.environment.clock()]
      if (now.monotonicMs < nextWakeMs) this.#wakeAt(nextWakeMs, now)
      else this.#step({ kind: 'wake' }, now)
    })
  }
}

/** A message of a peer as an input. Data that could not be decoded becomes an `undecodable` input. */
const receivedInput = (origin: Received): Input =>
  isLeft(origin.content)
    ? { kind: 'undecodable', error: origin.content.left, origin }
    : { kind: 'message', message: origin.content.right, origin }
