import { join } from 'node:path'
import type { Ports } from './application/setting.js'
import { Replica } from './replica.js'

export const names = ['a', 'b', 'c']

/** Where a fleet's processes store their data, and which ports they use. */
export interface Site {
  readonly folder: string
  readonly firstPort: number
  readonly connectionString: string
}

/** Three processes that keep their names when they're replaced, as in a StatefulSet. */
export class Fleet {
  /** The processes that have finished starting and aren't leaving. */
  running: readonly Replica[] = []
  /** Every process started so far, including those that have exited. */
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

  /** Removes the process from `running` immediately, and resolves once it has left the cluster and exited. */
  async stop(name: string): Promise<void> {
    const replica = this.running.find((one) => one.name === name)!
    this.running = this.running.filter((one) => one !== replica)
    await replica.call('leave')
    await replica.kill()
  }

  /** Calls `run` for all running processes concurrently. */
  each<T>(run: (replica: Replica) => Promise<T>): Promise<T[]> {
    return Promise.all(this.running.map(run))
  }

  /** Returns the values noted under a topic by all processes, including those that have exited. */
  noted<T = unknown>(topic: string): T[] {
    return this.all.flatMap((replica) => replica.noted<T>(topic))
  }

  async kill(): Promise<void> {
    await Promise.all(this.all.map((replica) => replica.kill()))
  }
}
