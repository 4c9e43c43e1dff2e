import type { Route } from '../transport.js'

/**
 * With one, two, three or more new routes to an address queued, a further one waits so long after the last. It helps only if the address
 * stands for several nodes, or if a proxy has swallowed the others. Otherwise it makes the queue longer.
 */
const newRouteGapsMs = [0, 1000, 4000, 10_000]

/**
 * The connections that another machine has accepted, and on which its process has not answered yet.
 *
 * Node accepts one connection in each turn of its event loop, so a busy process has a queue of them. A dialler that replaces its
 * connection starts again at the end of that queue. Once all peers do that, the process meets only connections that were given up, and
 * never catches up. So a queued connection outlasts the timeout of its messages.
 */
export class QueuedConnections<Connection extends { readonly address: string; readonly route: Route }> {
  /** The oldest comes first. */
  readonly #sinceMs = new Map<Connection, number>()

  add(connection: Connection, nowMs: number): void {
    this.#sinceMs.set(connection, nowMs)
  }

  remove(connection: Connection): void {
    this.#sinceMs.delete(connection)
  }

  /** A process accepts connections in order, so the older ones to that address are not in its queue: they are stuck, or lead elsewhere. */
  answered(connection: Connection): void {
    if (!this.#sinceMs.has(connection)) return
    for (const older of this.#sinceMs.keys()) {
      if (older.address === connection.address) this.remove(older)
      if (older === connection) return
    }
  }

  isQueuedAfter(connection: Connection, timeMs: number): boolean {
    return (this.#sinceMs.get(connection) ?? -Infinity) > timeMs
  }

  /** Of those that have been queued since that time or longer, the one that has waited least. */
  lastQueuedBy(timeMs: number): Connection | undefined {
    return [...this.#sinceMs.keys()].findLast((connection) => !this.isQueuedAfter(connection, timeMs))
  }

  /** The oldest queued new route to the address, unless a further one is due. */
  sharedRoute(address: string, nowMs: number): Connection | undefined {
    const routes = [...this.#sinceMs.keys()].filter((other) => other.address === address && other.route === 'new')
    const gapMs = newRouteGapsMs[Math.min(routes.length, newRouteGapsMs.length) - 1] ?? 0
    return routes.some((route) => this.isQueuedAfter(route, nowMs - gapMs)) ? routes[0] : undefined
  }
}
