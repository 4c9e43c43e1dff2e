import type { Route } from '../transport.js'

/**
 * The minimum delay before opening another one-off connection (a `new` route) to an address, depending on how many are
 * already queued (one, two, three, or more). Another connection only helps if the address points to several nodes, or
 * if a proxy never forwarded the earlier connections. Otherwise, it just lengthens the queue.
 */
const newRouteIntervalsMs = [0, 1000, 4000, 10_000]

/**
 * Tracks connections that the remote machine has accepted but its process hasn't answered yet.
 *
 * Node accepts one connection per event loop turn, so a busy process builds up an accept queue. A dialler that
 * reconnects goes to the back of that queue. If all peers did so, the process would only ever see abandoned connections
 * and never catch up. That's why we keep a queued connection even after its messages time out.
 */
export class QueuedConnections<Connection extends { readonly address: string; readonly route: Route }> {
  /** When each connection was queued, oldest first. */
  readonly #sinceMs = new Map<Connection, number>()

  add(connection: Connection, nowMs: number): void {
    this.#sinceMs.set(connection, nowMs)
  }

  remove(connection: Connection): void {
    this.#sinceMs.delete(connection)
  }

  /**
   * Removes an answered connection, along with older ones to the same address. Connections are accepted in order, so
   * those must be stuck or have reached another node.
   */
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

  /** Returns the newest connection that was queued at or before `timeMs`. */
  lastQueuedBy(timeMs: number): Connection | undefined {
    return [...this.#sinceMs.keys()].findLast((connection) => !this.isQueuedAfter(connection, timeMs))
  }

  /**
   * Returns the oldest one-off connection (`new` route) that's queued for the address, or `undefined` if it's time to
   * open another connection.
   */
  sharedRoute(address: string, nowMs: number): Connection | undefined {
    const routes = [...this.#sinceMs.keys()].filter((other) => other.address === address && other.route === 'new')
    const intervalMs = newRouteIntervalsMs[Math.min(routes.length, newRouteIntervalsMs.length) - 1] ?? 0
    return routes.some((route) => this.isQueuedAfter(route, nowMs - intervalMs)) ? routes[0] : undefined
  }
}
