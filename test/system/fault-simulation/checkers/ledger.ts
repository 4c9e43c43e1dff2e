import type { GossipNode } from '../../../../src/gossip/core/node.js'
import type { Entry } from '../../../../src/gossip/core/state/maps/entry.js'

interface Run {
  readonly writes: Map<number, Entry>
  /** The highest version recorded so far. */
  recorded: number
  heartbeat: number
  left: boolean
}

/** Records every write by name, generation and version, along with the highest heartbeat of each generation. */
export class Ledger {
  readonly #runs = new Map<string, Map<number, Run>>()
  readonly #watched = new WeakSet<GossipNode['own']>()

  /** Records the node's new writes, heartbeat and status. Call it after each step, before the checkers run. */
  record({ own }: Pick<GossipNode, 'own'>): void {
    if (!this.#watched.has(own)) this.#watch(own)
    const run = this.#run(own.name, own.generation)
    if (own.maxVersion > run.recorded) {
      for (const entry of own.entries.since(run.recorded)) run.writes.set(entry.version, entry)
      run.recorded = own.maxVersion
    }
    run.heartbeat = Math.max(run.heartbeat, own.heartbeat)
    run.left ||= own.status === 'left'
  }

  /** Returns the entry that the owner wrote at this version. If it has since expired, this is the original value. */
  written(name: string, generation: number, version: number): Entry | undefined {
    return this.#runs.get(name)?.get(generation)?.writes.get(version)
  }

  /** Returns what was recorded for this generation of a node, or `undefined` if it never ran. */
  run(name: string, generation: number): Pick<Run, 'heartbeat' | 'left'> | undefined {
    return this.#runs.get(name)?.get(generation)
  }

  /** Records each write as it's made, because a step can write an entry, send it and then overwrite it. */
  #watch(own: GossipNode['own']): void {
    this.#watched.add(own)
    const put = own.entries.put.bind(own.entries)
    own.entries.put = (entry) => {
      const { writes } = this.#run(own.name, own.generation)
      if (!writes.has(entry.version)) writes.set(entry.version, entry)
      return put(entry)
    }
  }

  #run(name: string, generation: number): Run {
    let runs = this.#runs.get(name)
    if (runs === undefined) {
      runs = new Map<number, Run>()
      this.#runs.set(name, runs)
    }
    let run = runs.get(generation)
    if (run === undefined) {
      run = { writes: new Map(), recorded: 0, heartbeat: 0, left: false }
      runs.set(generation, run)
    }
    return run
  }
}
