import type { Input } from '../../../../src/gossip/core/wiring/inputs.js'
import type { Census } from '../simulation/census.js'
import type { Fault } from '../simulation/simulation.js'

/** How long a host counts as a collector after one of its batches arrives. */
const collectsForMs = 1000

const prefix = 'collector or '

/**
 * Returns a placeholder that a fault can use instead of a host, since the collector isn't known until the simulation
 * runs. On first use, it resolves to the current collector, or to `fallback` if there is none, and then stays fixed.
 * `id` distinguishes the placeholders within a simulation.
 */
export const collectorOr = (fallback: string, id: number): string => `${prefix}${fallback} #${id}`

/** Identifies collectors from a simulation's messages, aims faults at them, and records which faults hit one. */
export class Collectors {
  /** Entries are set to 1 rather than incremented, so that a fuzz run's totals count simulations. */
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

  /** Returns the fault with any collector placeholder resolved to a host. */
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

  /** Returns the current collectors, starting with the one whose batch arrived most recently. */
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
