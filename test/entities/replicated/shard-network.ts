import { BehaviorSubject, bindCallback, defer, map, type Observable, of, Subject } from 'rxjs'
import { nameOf, ownerIn, type Process, type ReplicaSet } from '../../../src/entities/cluster/replica-set.js'
import { type Answer, refused, type Topic } from '../../../src/entities/cluster/rpcs.js'
import { EntityNode } from '../../../src/entities/entity-node.js'
import { replicatedMemory } from '../../../src/entities/index.js'
import { PauseDetector } from '../../../src/lib/pause-detector.js'
import type { ReplicatedContext } from '../../../src/entities/replicated/context.js'
import { Failover } from '../../../src/entities/replicated/failover/failover.js'
import { LossReports } from '../../../src/entities/replicated/loss-reports.js'
import { ShardHost } from '../../../src/entities/replicated/shards/shard-host.js'
import type { Shard } from '../../../src/entities/replicated/shards/shard.js'
import { encodeCall } from '../../../src/entities/runtime/commands.js'
import { type AnyOptions, type EntitySettings, settingsOf } from '../../../src/entities/settings.js'
import { SimulatedCluster } from '../../../src/testing/index.js'

export const a = '1 a'
export const b = '1 b'
export const c = '1 c'
export const d = '1 d'
export const e = '1 e'

/** Each entity is a string, and the command appends to it. */
const options = {
  store: replicatedMemory({ quorumTimeoutMs: 3000 }),
  initial: '',
  commands: { add: (state: string, input: string) => ({ state: state + input }) },
} as AnyOptions

type Callback = (answer: Answer<unknown>) => void
type Handler = (request: unknown, second: unknown) => unknown

export const valuesOf = <T>(stream$: Observable<T>): T[] => {
  const values: T[] = []
  stream$.subscribe((value) => values.push(value))
  return values
}

/** Processes that replicate shard 0, without gossip. The test decides what they see of the cluster, and when each RPC arrives. */
export class ShardNetwork {
  readonly cluster = new SimulatedCluster()
  readonly #replicaSet = new BehaviorSubject<ReplicaSet>([])
  /** The placement of all processes. Only the live ones answer RPCs. */
  readonly view = {
    live: [a, b, c, d, e],
    liveMembers: ['caller'],
    candidates: [] as Process[],
    missing: [] as string[],
    awaited: [] as string[],
    isMinority: false,
    isSelfEnding: false,
    changed$: new Subject<void>(),
    returned$: new Subject<void>(),
    replicaSetOf: () => this.#replicaSet.value,
    replicaSetOf$: () => this.#replicaSet,
    ownerOf$: () => this.#replicaSet.pipe(map(ownerIn)),
    mayKnow: (_: number, promisedVoters: ReadonlySet<string>) => [...promisedVoters],
    isGone: (name: string): boolean => this.view.missing.includes(name),
    mayBeCutOff: (name: string): boolean => this.view.missing.includes(name),
  }
  /** The RPCs since the last call of `failOver`, as `prepare b`. */
  sent: string[] = []
  /** RPCs with this name wait for `deliver`. */
  delays = ''
  /** Live processes that refuse all RPCs. */
  unreachable: Process[] = []
  readonly #delayed: (() => unknown)[] = []
  readonly #reports: string[] = []
  readonly #shared: ReplicatedContext
  readonly #hosts = new Map<Process, ShardHost>()
  readonly #handlers = new Map<string, Handler>()
  #lastNumber = 0

  constructor(settings: Partial<EntitySettings> = {}) {
    const { context } = new EntityNode(this.cluster.prepare('unstarted'), 'text', {
      ...settingsOf(options),
      ...settings,
    })
    context.reports.report = (kind, detail) => this.#reports.push(`${kind}: ${detail}`)
    this.#shared = {
      ...context,
      losses: new LossReports(context.reports, context.scheduler),
      pauseDetector: new PauseDetector(context.clock),
    }
  }

  /** A network in which `a` is the owner, `b` the backup and `c` the witness, and the entity `x` has the state `1`. */
  static serving(settings?: Partial<EntitySettings>): ShardNetwork {
    const network = new ShardNetwork(settings)
    network.failOver([a, b, c])
    network.add(a, '1')
    return network
  }

  get reports(): string {
    this.#shared.losses.flush()
    return this.#reports.join('\n')
  }

  contextOf(self: Process): ReplicatedContext {
    const answer = ({ name }: Topic, handler: Handler) => this.#handlers.set(`${name} ${nameOf(self)}`, handler)
    const ask = (to: Process, { name }: Topic, request: unknown, respond: Callback) =>
      this.#ask(to, name, request, respond)
    const ask$ = (to: Process, rpc: Topic, request: unknown) => bindCallback(ask)(to, rpc, request)
    const request$ = (peer: string, { name }: Topic, request: unknown) =>
      defer(() => of(this.#handlers.get(`${name} ${peer}`)!(request, { peer: nameOf(self) })))
    return {
      ...this.#shared,
      placement: Object.create(this.view, { self: { value: self } }) as never,
      rpcs: { answer, ask, ask$ } as never,
      messages: { answer, answerStream: answer, request$ } as never,
    }
  }

  host(process: Process): ShardHost {
    if (!this.#hosts.has(process)) this.#hosts.set(process, new ShardHost(this.contextOf(process)))
    return this.#hosts.get(process)!
  }

  shard(process: Process): Shard {
    return this.host(process).shards[0]!
  }

  stateOn(process: Process, id = 'x'): unknown {
    return JSON.parse(this.shard(process).replica?.recordOf(id).state ?? 'null')
  }

  /** Changes the replica set that all processes compute. */
  place(replicaSet: ReplicaSet): void {
    this.#replicaSet.next(replicaSet)
  }

  /** Begins a failover to a replica set, and returns whether its owner serves after this time. */
  failOver(replicaSet: ReplicaSet, withinMs = 0): boolean {
    const owner = replicaSet[0]!
    this.cluster.advanceBy(10)
    this.sent = []
    this.place(replicaSet)
    const served = valuesOf(new Failover(this.shard(owner), this.contextOf(owner)).run$())
    this.cluster.advanceBy(withinMs)
    return served.length > 0
  }

  /** Sends a command. The list receives its answer. */
  add(owner: Process, input: string, { id = 'x', number = this.#lastNumber + 1 } = {}): Answer<unknown>[] {
    const answers: Answer<unknown>[] = []
    const calls = [encodeCall({ id, name: 'add', input, mayExceedEventLimit: false })]
    this.#lastNumber = number
    this.#ask(owner, 'run', { shard: 0, caller: 'caller', number, calls }, (answer) => answers.push(answer))
    return answers
  }

  deliver(): void {
    this.delays = ''
    for (const deliver of this.#delayed.splice(0)) deliver()
  }

  #ask(to: Process, name: string, request: unknown, respond: Callback): void {
    const key = `${name} ${nameOf(to)}`
    const deliver = () =>
      this.view.live.includes(to) && !this.unreachable.includes(to)
        ? this.#handlers.get(key)!(request, respond)
        : respond(refused)
    this.host(to)
    this.sent.push(key)
    if (name === this.delays) this.#delayed.push(deliver)
    else deliver()
  }
}
