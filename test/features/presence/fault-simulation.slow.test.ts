// Runs presence under random faults, and compares it with a model of the entries that each running process has tracked.
import { type Gossip, ValueError } from 'grapevine-rx'
import { createPresence, type Presence, type PresenceChange, type Tracked } from 'grapevine-rx/presence'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { seededRandom } from '../../../src/lib/random.js'
import { FaultInjector } from '../../system/fault-simulation/simulation/apply.js'
import { defaultBoundMs } from '../../system/fault-simulation/simulation/bound.js'
import { drawSimulation, hasDefaultOptions } from '../../system/fault-simulation/simulation/index.js'
import { timeToConverge } from '../../system/fault-simulation/simulation/run.js'

const topics = ['red', 'green', 'blue']

interface Meta {
  /** Identifies the `track` call. Unique within a simulation. */
  readonly entry: number
  readonly revision: number
}

interface ModelEntry {
  readonly topic: string
  readonly id: string
  readonly tracked: Tracked<Meta>
  meta: Meta
}

const lineOf = (topic: string, id: string, { entry, revision }: Meta): string => `${topic} ${id} ${entry}.${revision}`

/** A process with a presence instance. Checks that each change is consistent with the earlier ones. */
class Process {
  readonly presence: Presence<Meta>
  readonly own: ModelEntry[] = []
  readonly problems: string[] = []
  /** The result of applying every change so far, keyed by ref. */
  readonly #applied = new Map<string, PresenceChange<Meta>>()

  constructor(readonly gossip: Gossip) {
    this.presence = createPresence<Meta>(gossip)
    for (const topic of topics) this.presence.changes$(topic).subscribe((change) => this.#apply(change))
  }

  get listed(): string[] {
    return topics.flatMap((topic) =>
      [...this.presence.list(topic)].flatMap(({ id, metas }) => metas.map((meta) => lineOf(topic, id, meta))),
    )
  }

  get tracked(): string[] {
    return this.own.map(({ topic, id, meta }) => lineOf(topic, id, meta))
  }

  get isLoading(): boolean {
    try {
      this.presence.list('')
      return false
    } catch {
      return true
    }
  }

  /** Asserts the invariants that must hold at all times. */
  check(): void {
    if (this.isLoading) return expect([this.#applied.size, this.problems]).toEqual([0, []])
    const applied = [...this.#applied.values()]
    const linesOf = (changes: typeof applied) => changes.map(({ topic, id, meta }) => lineOf(topic, id, meta)).sort()
    const { name, members } = this.gossip
    expect(this.problems).toEqual([])
    expect(linesOf(applied).join()).toBe(this.listed.sort().join())
    expect(linesOf(applied.filter(({ peer }) => peer === name)).join()).toBe(this.tracked.sort().join())
    expect(applied.filter(({ peer }) => members.get(peer)?.status !== 'alive')).toEqual([])
  }

  #apply(change: PresenceChange<Meta>): void {
    const before = this.#applied.get(change.ref)
    this.#applied.delete(change.ref)
    const isAlone = ![...this.#applied.values()].some(({ topic, id }) => topic === change.topic && id === change.id)
    if (change.kind !== 'left') this.#applied.set(change.ref, change)
    const isValid =
      change.kind === 'joined'
        ? before === undefined && change.isFirst === isAlone
        : change.kind === 'left'
          ? before?.meta === change.meta && change.isLast === isAlone
          : before?.meta === change.previous &&
            before.meta.entry === change.meta.entry &&
            before.meta.revision < change.meta.revision
    if (!isValid) this.problems.push(`${JSON.stringify(change)} after ${JSON.stringify(before)}`)
  }
}

const runPresenceSimulation = (seed: number): void => {
  const simulation = drawSimulation(seed)
  const cluster = new SimulatedCluster({ seed, encode: simulation.encode })
  const injector = new FaultInjector(cluster, simulation)
  const random = seededRandom(seed)
  const below = (count: number): number => Math.floor(random() * count)
  const processes = new Map<Gossip, Process>()
  const running = (): Process[] =>
    cluster.names.map((host) => {
      const gossip = cluster.gossip(host)
      if (!processes.has(gossip)) processes.set(gossip, new Process(gossip))
      return processes.get(gossip)!
    })
  let entries = 0
  const act = ({ presence, own }: Process): void => {
    const index = below(own.length + 3)
    const chosen = own[index]
    if (chosen === undefined) {
      const topic = topics[below(3)]!
      const id = `user-${below(6)}`
      const meta = { entry: entries++, revision: 0 }
      own.push({ topic, id, meta, tracked: presence.track(topic, id, meta) })
      expect(() => presence.track(topic, id.repeat(100), meta)).toThrow(ValueError)
    } else if (random() < 0.5) {
      chosen.meta = { ...chosen.meta, revision: chosen.meta.revision + 1 }
      chosen.tracked.update(chosen.meta)
    } else {
      own.splice(index, 1)
      chosen.tracked.unsubscribe()
    }
  }

  for (const node of simulation.nodes) injector.start(node, 0)
  for (const action of simulation.actions) {
    cluster.scheduler.advanceTo(action.atMs)
    injector.apply(action)
    const all = running()
    const process = all[below(all.length)]
    if (process === undefined) continue
    process.check()
    for (let i = below(4); i >= 0; i--) act(process)
  }
  cluster.scheduler.advanceTo(simulation.endsMs)
  injector.endFaults()

  const matchesModel = (): boolean => {
    const all = running()
    if (all.some(({ isLoading }) => isLoading)) return false
    const model = all.flatMap(({ tracked }) => tracked).sort()
    const lists = new Set(all.map(({ listed }) => listed.join()))
    return lists.size === 1 && all[0]!.listed.sort().join() === model.join()
  }
  expect(timeToConverge(cluster, matchesModel, defaultBoundMs)).toBeDefined()
  for (const process of running()) process.check()
  expect([...processes.values()].flatMap(({ problems }) => problems)).toEqual([])
}

const seeds = Array.from({ length: 32 }, (_, i) => i + 1).filter(hasDefaultOptions)

test.each(seeds)(
  'changes$ agrees with list(), and all nodes converge on the tracked entries (fault simulation %i)',
  runPresenceSimulation,
)
