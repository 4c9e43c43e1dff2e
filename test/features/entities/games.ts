import { type Commands, createEntities, type Entities, type EntitiesOptions } from 'grapevine-rx/entities'
import { memoryStore } from 'grapevine-rx/testing'
import { SimulatedDeployment } from '../../support/simulated-deployment.js'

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
export class Games extends SimulatedDeployment<Entities<Game, typeof commands>, GameOptions> {
  constructor(options: GameOptions, hosts = ['a', 'b', 'c']) {
    const timers = { finish: ({ endsAtMs }: Game) => endsAtMs }
    const common = { store: memoryStore(), initial, commands, timers, onEvent: undefined, ...options }
    super(({ gossip, config }) => createEntities(gossip, 'game', { ...common, ...config }), { link: { latencyMs: 1 } })
    this.startAll(hosts, 2000)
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
}
