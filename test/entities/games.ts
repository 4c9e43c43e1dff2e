import type { Diagnostic } from 'grapevine-rx'
import {
  type Commands,
  createEntities,
  type Entities,
  type EntitiesOptions,
  replicatedMemory,
} from 'grapevine-rx/entities'
import { memoryStore, type NodeOptions, SimulatedCluster } from 'grapevine-rx/testing'

/** The options that select each backend of entities. Each call begins with nothing stored. */
export const backends = [
  { backend: 'with a backup', optionsOf: (): GameOptions => ({}) },
  { backend: 'with a store', optionsOf: (): GameOptions => ({ store: memoryStore() }) },
]

export interface Game {
  readonly log: readonly string[]
  readonly endsAtMs: number | null
}

export const initial: Game = { log: [], endsAtMs: null }

export const commands = {
  note: (game, line: string) => ({ state: { ...game, log: [...game.log, line] }, reply: game.log.length + 1 }),
  start: (game, afterMs: number, { nowMs }) => ({ state: { ...game, endsAtMs: nowMs + afterMs } }),
  finish: (game) => ({ state: { log: [...game.log, 'finished'], endsAtMs: null } }),
  announce: (_, texts: readonly string[]) => ({ events: texts.map((text) => ({ kind: 'news' as const, text })) }),
  remove: () => ({ delete: true }),
} satisfies Commands<Game>

export type GameOptions = Partial<EntitiesOptions<Game, typeof commands>>

/** Three simulated nodes with games. `finish` is a timer. */
export class Games {
  readonly cluster = new SimulatedCluster({ link: { latencyMs: 1 } })
  readonly diagnostics: Diagnostic[] = []
  readonly #games = new Map<string, Entities<Game, typeof commands>>()

  constructor(
    private readonly options: GameOptions,
    hosts = ['a', 'b', 'c'],
  ) {
    for (const host of hosts) this.start(host)
    this.cluster.advanceBy(2000)
  }

  /** @param release What this process does differently. */
  start(host: string, release: GameOptions = {}, node: NodeOptions = {}): void {
    const gossip = this.cluster.start(host, { seeds: this.cluster.names, ...node })
    gossip.diagnostics$.subscribe((diagnostic) => this.diagnostics.push(diagnostic))
    const timers = { finish: ({ endsAtMs }: Game) => endsAtMs }
    this.#games.set(
      host,
      createEntities(gossip, 'game', {
        store: replicatedMemory(),
        initial,
        commands,
        timers,
        ...this.options,
        ...release,
      }),
    )
  }

  on(host: string): Entities<Game, typeof commands> {
    return this.#games.get(host)!
  }

  /** The entities of the process that has started last among those that run. */
  get latest(): Entities<Game, typeof commands> {
    return this.on(this.cluster.names.at(-1)!)
  }

  /** Advances the time until the call has its result or its error, and returns that. */
  settle<T>(call: Promise<T>): Promise<T | Error> {
    return this.cluster.settle(
      call.catch((error: unknown) => error as Error),
      120_000,
    )
  }

  async logOf(id: string): Promise<readonly string[] | undefined> {
    return (await this.cluster.settle(this.latest.read(id), 120_000))?.log
  }

  async ids(): Promise<string[]> {
    const collect = async (): Promise<string[]> => {
      const ids: string[] = []
      for await (const id of this.latest.ids()) ids.push(id)
      return ids.sort()
    }
    return this.cluster.settle(collect(), 120_000)
  }

  hostOfOwner(id: string): string {
    const owner = this.latest.owner(id)
    return this.cluster.names.find((host) => this.cluster.gossip(host).name === owner)!
  }

  messagesOf(kind: Diagnostic['kind']): string[] {
    return this.diagnostics.filter((diagnostic) => diagnostic.kind === kind).map(({ message }) => message)
  }

  /** Replaces each process by one of another release. `during` runs after each step. */
  async deploy(prefix: string, release: GameOptions, during?: () => Promise<unknown>): Promise<void> {
    for (const [i, old] of [...this.cluster.names].entries()) {
      this.start(`${prefix}${i}`, release)
      await this.cluster.advanceByAsync(500)
      await during?.()
      this.cluster.leave(old)
      await this.cluster.runUntilAsync(() => !this.cluster.names.includes(old), 30_000, 10)
    }
  }
}
