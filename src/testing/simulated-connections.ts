import { type Address, formatAddress } from '../core/lib/address.js'

/** As in the TCP transport, a connection closes after 6 s without a message, unless it is one of the 8 that were used last. */
const idleTimeoutMs = 6000
const maxIdle = 8

interface Connection {
  readonly dialler: Address
  readonly usedMs: number
  /** When the first message was lost since the last one arrived. */
  lostMs: number
  /** Tells the dialler that the other side closed the connection. */
  readonly disconnected: () => void
}

/** The connections that the transports of a simulated network keep to each other. */
export class SimulatedConnections {
  /** By the address of the dialler, then by the dialled address in the order of use. */
  readonly #pools = new Map<string, Map<string, Connection>>()

  /** A message arrived over the connection. */
  used(dialler: Address, dialled: Address, nowMs: number, disconnected: () => void): void {
    const [from, to] = [formatAddress(dialler), formatAddress(dialled)]
    const pool = this.#pools.get(from) ?? new Map<string, Connection>()
    pool.delete(to)
    this.#pools.set(from, pool.set(to, { dialler, usedMs: nowMs, lostMs: Infinity, disconnected }))
    for (const [address, { usedMs }] of pool) {
      if (pool.size <= maxIdle || nowMs - usedMs < idleTimeoutMs) break
      pool.delete(address)
    }
  }

  /** Loses a message on a cut link. Returns whether an open connection accepted it, so that the sender notices nothing. */
  lose(dialler: Address, dialled: Address, nowMs: number): boolean {
    const connection = this.#pools.get(formatAddress(dialler))?.get(formatAddress(dialled))
    if (connection === undefined) return false
    connection.lostMs = Math.min(connection.lostMs, nowMs)
    return isOpen(connection, nowMs)
  }

  /** The process at that address ended. Returns the open connections whose diallers learn of it. Behind a cut link they stay open. */
  close(address: Address, nowMs: number, isReached: (dialler: Address) => boolean): readonly Connection[] {
    const key = formatAddress(address)
    this.#pools.delete(key)
    return [...this.#pools.values()].flatMap((pool) => {
      const connection = pool.get(key)
      if (connection === undefined || !isReached(connection.dialler)) return []
      pool.delete(key)
      return isOpen(connection, nowMs) ? [connection] : []
    })
  }
}

const isOpen = ({ lostMs }: Connection, nowMs: number): boolean => nowMs - lostMs < idleTimeoutMs
