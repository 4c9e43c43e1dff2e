import type { EntityError } from 'grapevine-rx/entities'
import type { NodeOptions } from 'grapevine-rx/testing'
import { identityType } from '../../../../src/features/storage/identity.js'
import { type GameOptions, Games } from '../games.js'
import { type Fate, SimulatedDatabase, type StoreCall } from '../../storage/simulated-database.js'

/** Simulated nodes with games in a database whose calls can fail. */
export class StoredGames extends Games {
  readonly database = new SimulatedDatabase(this.cluster.scheduler)
  readonly calls: StoreCall[] = []
  /** Decides about each call of the store. `undefined` means a usual one. */
  fateOf: (call: StoreCall) => Fate | undefined = () => undefined

  constructor(options: GameOptions = {}, hosts = ['a', 'b', 'c']) {
    super(options, [])
    this.database.fateOf = (call) => {
      if (call.type !== identityType) this.calls.push(call)
      return this.fateOf(call)
    }
    this.startAll(hosts, 2000)
  }

  override start(host: string, release: GameOptions = {}, node: NodeOptions = {}) {
    const store = this.database.storeFor(host, () => this.cluster.time(host))
    return super.start(host, { store, ...release }, node)
  }

  get saves(): StoreCall[] {
    return this.calls.filter(({ method }) => method === 'save')
  }

  /** The next save meets this fate. */
  failNextSave(fate: Fate): void {
    const count = this.saves.length + 1
    this.fateOf = ({ method }) => (method === 'save' && this.saves.length === count ? fate : undefined)
  }

  /** The reply to a `note`, or the code of its error. */
  note(host: string, id: string, line: string): Promise<number | string> {
    return this.on(host)
      .dispatch(id, 'note', line)
      .catch((error: unknown) => (error as EntityError).code)
  }

  /** The log in the row of an entity. */
  storedLogOf(id: string): readonly string[] | undefined {
    return (JSON.parse(this.database.rowOf('game', id)?.state ?? '{}') as { log?: string[] }).log
  }

  /** The processes other than the owner of an entity. */
  othersOf(id: string): [string, string] {
    return this.cluster.names.filter((host) => host !== this.hostOfOwner(id)) as [string, string]
  }

  /** Kills all processes, and starts three others. */
  replaceAll(release: GameOptions = {}): void {
    const { names } = this.cluster
    for (const host of names) this.cluster.crash(host)
    for (const host of names) this.start(`${host}x`, release)
  }

  /** The result of a call, and the virtual time that it took in whole seconds. */
  async timed<T>(call: Promise<T>): Promise<{ readonly result: T | Error; readonly seconds: number }> {
    const fromMs = this.nowMs
    const result = await this.settle(call)
    return { result, seconds: Math.floor((this.nowMs - fromMs) / 1000) }
  }
}
