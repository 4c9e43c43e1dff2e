import type { Input } from '../../../../src/gossip/core/wiring/inputs.js'
import type { Census } from '../simulation/census.js'
import type { Fault } from '../simulation/simulation.js'

/** A host counts as a collector for this time after one of its batches has arrived. */
const collectsForMs = 1000

const prefix = 'collector or '

/**
 * Only the run shows which node collects, so a fault may name this placeholder instead of a host. From its first use on, it stands for
 * the collector of that moment, or for `fallback` if there was none. `id` tells the placeholders of a simulation apart.
 */
export const collectorOr = (fallback: string, id: number): string => `${prefix}${fallback} #${id}`

/** Learns the collectors from the messages of a simulation, aims faults at them, and counts the faults that hit one. */
export class Collectors {
  /** Each entry is 1, so that a fuzz run counts simulations. */
  readonly census: Census = {}
  readonly #lastBatchMs = new Map<string, number>()
  readonly #placeholders = new Map<string, string>()

  constructor(private readonly now: () => number) {}

  observe(input: Input): void {
    if (input.kind !== 'message' || input.message.type !== 'rumor') return
    const { via, sender, deltas } = input.message
    if (via !== sender.name || deltas.every(({ name }) => name === via)) return
    this.#lastBatchMs.set(sender.address.host, this.now())
    this.census['runs with batches'] = 1
  }

  /** Replaces a placeholder by its host. */
  aim(fault: Fault): Fault {
    if (fault.kind === 'cut') return { ...fault, from: this.#hostOf(fault.from) }
    return 'node' in fault ? { ...fault, node: this.#hostOf(fault.node) } : fault
  }

  count(fault: Fault): void {
    if (!victimsOf(fault).some((host) => this.#current().includes(host))) return
    this.census['runs that hit a collector'] = 1
    this.census[`runs that hit a collector: ${fault.kind}`] = 1
  }

  #hostOf(name: string): string {
    if (!name.startsWith(prefix)) return name
    const host = this.#placeholders.get(name) ?? this.#current()[0] ?? name.slice(prefix.length, name.lastIndexOf(' '))
    this.#placeholders.set(name, host)
    return host
  }

  /** The one with the latest batch comes first. */
  #current(): string[] {
    return [...this.#lastBatchMs]
      .filter(([, atMs]) => this.now() - atMs <= collectsForMs)
      .sort(([, a], [, b]) => b - a)
      .map(([host]) => host)
  }
}

const victimsOf = (fault: Fault): string[] => {
  if (fault.kind === 'cut') return fault.from === fault.to ? [] : [fault.from, fault.to]
  return fault.kind === 'pause' || fault.kind === 'crash' || fault.kind === 'leave' ? [fault.node] : []
}
