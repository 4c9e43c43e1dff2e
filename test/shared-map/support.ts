import type { Diagnostic } from '../../src/index.js'
import { createSharedMap, type SharedMap, type SharedMapOptions } from '../../src/shared-map/index.js'
import { SimulatedCluster } from '../../src/testing/index.js'

type NodeOptions = Parameters<SimulatedCluster['prepare']>[1]

/** A simulated cluster whose nodes have the shared map "flags". */
export class MapCluster extends SimulatedCluster {
  readonly #maps = new Map<string, SharedMap>()
  readonly diagnostics: (Diagnostic & { readonly node: string })[] = []

  /** Starts a node with the map. All running nodes are its seeds. */
  open(name: string, options: SharedMapOptions = {}, nodeOptions: NodeOptions = {}): SharedMap {
    const gossip = this.prepare(name, { seeds: this.names, ...nodeOptions })
    gossip.diagnostics$.subscribe((diagnostic) => this.diagnostics.push({ ...diagnostic, node: name }))
    const map = createSharedMap(gossip, 'flags', options)
    this.#maps.set(name, map)
    this.run(name)
    return map
  }

  /** Like `open`, and returns at the first moment at which the map is ready. */
  join(name: string, options: SharedMapOptions = {}, nodeOptions: NodeOptions = {}): SharedMap {
    const map = this.open(name, options, nodeOptions)
    this.until(() => map.isReady)
    return map
  }

  /** Joins the nodes one after the other, and lets them meet. */
  joinAll<const N extends readonly string[]>(...names: N): { -readonly [I in keyof N]: SharedMap } {
    const maps = names.map((name) => this.join(name))
    this.advanceBy(2000)
    return maps as { -readonly [I in keyof N]: SharedMap }
  }

  map(name: string): SharedMap {
    return this.#maps.get(name)!
  }

  /** Returns when the node has stopped. */
  retire(name: string): void {
    this.leave(name)
    this.until(() => !this.names.includes(name))
  }

  until(condition: () => boolean, withinMs = 60_000): void {
    if (this.runUntil(condition, withinMs, 1) === undefined) throw new Error(`never true: ${String(condition)}`)
  }

  reported(kind: Diagnostic['kind']): MapCluster['diagnostics'] {
    return this.diagnostics.filter((diagnostic) => diagnostic.kind === kind)
  }
}

export const contentOf = (map: SharedMap): object => Object.fromEntries(map.entries())
