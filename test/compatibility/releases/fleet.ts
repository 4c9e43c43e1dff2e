import { join } from 'node:path'
import type { Ports } from './application/setting.js'
import { Replica } from './replica.js'

export const names = ['a', 'b', 'c']

/** Where the processes of a fleet keep their data and listen. */
export interface Site {
  readonly folder: string
  readonly firstPort: number
  readonly connectionString: string
}

/** Three processes, each of which is replaced under its name, as in a StatefulSet. */
export class Fleet {
  /** The processes that have started and do not leave. */
  running: readonly Replica[] = []
  /** Each process that has ever run. */
  readonly all: Replica[] = []

  constructor(private readonly site: Site) {}

  portsOf(name: string): Ports {
    const first = this.site.firstPort + 3 * names.indexOf(name)
    return { gossip: first, next: first + 1, http: first + 2 }
  }

  async start(name: string, bundle: string): Promise<void> {
    const { folder, connectionString } = this.site
    const seeds = this.running.map(({ setting }) => setting.ports)
    const file = join(folder, `${name}.map`)
    const replica = new Replica(bundle, { name, ports: this.portsOf(name), seeds, file, connectionString })
    this.all.push(replica)
    await replica.call('ready')
    this.running = [...this.running, replica]
  }

  /** Takes the process out of `running` at once, and resolves when it has left and ended. */
  async stop(name: string): Promise<void> {
    const replica = this.running.find((one) => one.name === name)!
    this.running = this.running.filter((one) => one !== replica)
    await replica.call('leave')
    await replica.kill()
  }

  /** Runs something for all running processes at the same time. */
  each<T>(run: (replica: Replica) => Promise<T>): Promise<T[]> {
    return Promise.all(this.running.map(run))
  }

  /** The notes of all processes, also of those that have ended. */
  noted<T = unknown>(topic: string): T[] {
    return this.all.flatMap((replica) => replica.noted<T>(topic))
  }

  async kill(): Promise<void> {
    await Promise.all(this.all.map((replica) => replica.kill()))
  }
}
