import { map, merge, type Observable, Subject } from 'rxjs'
import type { Config } from './options/config.js'
import { type Address, formatAddress, type SeedAddress } from '../core/lib/address.js'
import type { Instant } from '../core/lib/clock.js'
import type { Random } from '../core/lib/random.js'
import type { Diagnostic } from '../core/events.js'
import type { PeerName } from '../core/protocol/message.js'
import { makeGeneration } from '../core/generation.js'
import { GossipNode } from '../core/node.js'
import { rolesKey } from '../core/state/member-entries.js'
import type { Command, Effect, Input } from '../core/step.js'
import { type LocalInput, type Stepper, steps } from '../runtime/protocol.js'
import { gossipRounds, heartbeatTicks } from '../runtime/timers.js'
import { jsonSizes } from '../network/wire/sizes.js'
import type { TransportProblem } from '../network/transport/transport.js'
import { admitted } from './security/admission.js'
import type { Place } from './local-address.js'
import { describeSeeds } from './seeds.js'
import type { GossipEnvironment } from './environment.js'
import { Handshake } from './security/handshake.js'
import { problemInput } from './problem-input.js'
import type { Json } from '../core/lib/json.js'

/** Creates the state machine of a new generation. */
export const createNode = (config: Config, place: Place, random: Random, now: Instant): GossipNode => {
  const { settings } = config
  const address = place.advertised
  const name = config.name ?? formatAddress(address)
  const seeds = config.seedSource === undefined ? describeSeeds(config.seeds, place) : undefined
  const generation = makeGeneration(now.wallMs, random)
  // A late reply to an earlier generation must not match an exchange of this one.
  const firstExchange = 1 + (generation % 2 ** 16)
  const identity = { name, address, generation, seeds, firstExchange }
  return new GossipNode({ settings, random, sizes: jsonSizes }, identity, now)
}

/** Creates the state machine, and connects it to a bound transport, to timers and to the application. */
export class Running implements Stepper {
  readonly node: GossipNode
  readonly queued = new QueuedWrites()
  readonly #commands = new Subject<Command>()
  readonly #localInputs = new Subject<LocalInput>()
  readonly #problems = new Subject<TransportProblem>()
  readonly #evaluations = new Subject<void>()
  /** Emits each time that the failure detector runs, which it does only while a probe is overdue or a peer is in doubt. */
  readonly evaluations$ = this.#evaluations.asObservable()
  readonly #stop = new Subject<void>()
  #steps = 0
  /** Only a node with keys has one. */
  readonly #handshake: Handshake | undefined

  constructor(
    private readonly config: Config,
    private readonly environment: GossipEnvironment,
    place: Place,
    now: Instant,
  ) {
    const { random, transport, clock } = environment
    this.node = createNode(config, place, random, now)
    if (config.keys !== undefined) this.#handshake = new Handshake(transport, this.node, config, clock)
  }

  /** The effects of each step until `stop`. The subscriber must pass each one to `perform`. */
  steps$(): Observable<readonly Effect[]> {
    const { config, environment } = this
    const { transport, scheduler, clock, random } = environment
    const { heartbeatIntervalMs, roundIntervalMs } = config.settings
    const { roundJitterMs } = config
    const sources = {
      commands$: this.#commands.asObservable(),
      received$: this.#handshake?.received$ ?? admitted(transport.received$, config.admit),
      localInputs$: this.#localInputs.asObservable(),
      problems$: merge(transport.problems$, this.#problems).pipe(map(problemInput)),
      heartbeats$: heartbeatTicks(heartbeatIntervalMs, scheduler),
      rounds$: gossipRounds({ roundIntervalMs, roundJitterMs }, random, scheduler),
      stop$: this.#stop.asObservable(),
    }
    return steps(this, sources, clock, scheduler)
  }

  command(command: Command): void {
    const stepsBefore = this.#steps
    this.#commands.next(command)
    const isQueued = this.#steps === stepsBefore
    if (isQueued && 'key' in command) this.queued.put(command.key, command.kind === 'set' ? command.value : undefined)
  }

  /** Call it before any other write, so that peers learn the roles together with the node. */
  publishRoles(): void {
    const { roles } = this.config
    if (roles.length > 0) this.command({ kind: 'set', key: rolesKey, value: roles, expiresInMs: Infinity })
  }

  report(diagnostic: Diagnostic): void {
    this.#localInputs.next({ kind: 'reported', diagnostic })
  }

  /** Reports a problem of a TCP port that does not belong to the transport. */
  reportProblem(problem: TransportProblem): void {
    this.#problems.next(problem)
  }

  /** Requests a `phi` effect with the current phi of each live peer. */
  sample(): void {
    this.#localInputs.next({ kind: 'sample' })
  }

  replaceSeeds(seeds: readonly SeedAddress[]): void {
    this.#localInputs.next({ kind: 'seeds', seeds })
  }

  /** The machine has a new address. */
  moveTo(address: Address): void {
    this.#localInputs.next({ kind: 'moved', address })
  }

  /** The application could not reach a peer. */
  suspect(peer: PeerName): void {
    this.#localInputs.next({ kind: 'suspected', peer })
  }

  /** Sends the message of a `send` or `reply` effect. */
  perform(effect: Effect): void {
    if (effect.kind === 'send') this.#send(effect)
    else if (effect.kind === 'reply') effect.channel.reply(effect.message)
    else if (effect.kind === 'membership' && ['joined', 'restarted'].includes(effect.event.kind)) {
      this.environment.transport.prefetch?.(effect.event.address.host)
    }
  }

  #send({ to, receiver, message, route }: Extract<Effect, { kind: 'send' }>): void {
    if (this.#handshake === undefined) this.environment.transport.send(to, message, route)
    else this.#handshake.send(to, message, receiver, route)
  }

  /** Completes the effects after all earlier inputs have been handled. */
  stop(): void {
    this.#stop.next()
  }

  /** Takes one step of the node, and shows it to `environment.watch`. */
  step(input: Input, now: Instant): readonly Effect[] {
    const { node, environment, queued } = this
    this.#steps += 1
    const effects = node.step(input, now)
    if (input.kind === 'command' && 'key' in input.command) queued.taken()
    if (input.kind === 'evaluation') this.#evaluations.next()
    environment.watch(node, input, effects)
    return effects
  }

  get nextWakeMs(): number {
    return this.node.nextWakeMs
  }

  get nextEvaluationMs(): number {
    return this.node.nextEvaluationMs
  }
}

/** A write that the core has not handled yet. `value` is `undefined` for a deletion. */
interface QueuedWrite {
  readonly value: Json | undefined
}

/** Writes that subscribers make while effects are being emitted. They wait in `inOrder`, and `get` reads them from here. */
export class QueuedWrites {
  readonly #latest = new Map<string, QueuedWrite>()
  #waiting = 0

  put(key: string, value: Json | undefined): void {
    this.#latest.set(key, { value })
    this.#waiting += 1
  }

  get(key: string): QueuedWrite | undefined {
    return this.#latest.get(key)
  }

  /** Records that the core has handled one write, which was queued unless nothing is. */
  taken(): void {
    if (this.#waiting > 0 && --this.#waiting === 0) this.#latest.clear()
  }

  /** The number of queued keys: a cheap upper bound for `addedKeys`. */
  get size(): number {
    return this.#latest.size
  }

  /** How the queued writes will change the number of keys with a value. `has`: whether a key has one now. */
  addedKeys(has: (key: string) => boolean): number {
    let keys = 0
    for (const [key, { value }] of this.#latest) keys += Number(value !== undefined) - Number(has(key))
    return keys
  }
}
