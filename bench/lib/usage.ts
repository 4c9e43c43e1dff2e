import { subscribe } from 'node:diagnostics_channel'
import { Socket } from 'node:net'
import { GCProfiler, getHeapStatistics } from 'node:v8'

/**
 * Counts the bytes that this process hands to its sockets, whoever opened them: the payload of TCP, without the
 * headers that the system adds.
 */
export class Traffic {
  readonly #open = new Set<Socket>()
  #bytes = 0

  /** Counts only sockets that open from now on. */
  constructor() {
    const watch = (socket: Socket): void => void this.#open.add(socket)
    subscribe('net.server.socket', (message) => watch((message as { socket: Socket }).socket))
    patch(Socket.prototype, 'connect', (socket) => watch(socket))
  }

  /** Bytes sent so far. */
  get bytes(): number {
    this.#releaseClosed()
    let open = 0
    for (const socket of this.#open) open += socket.bytesWritten
    return this.#bytes + open
  }

  /** Counts the bytes of closed sockets and releases them. */
  #releaseClosed(): void {
    for (const socket of this.#open) {
      if (!socket.destroyed) continue
      this.#bytes += socket.bytesWritten
      this.#open.delete(socket)
    }
  }
}

/** Calls `before` ahead of each call of a method. */
const patch = <T extends object>(of: T, method: keyof T, before: (self: T) => void): void => {
  const original = of[method] as (...parameters: unknown[]) => unknown
  const patched = function (this: T, ...parameters: unknown[]): unknown {
    before(this)
    return original.apply(this, parameters)
  }
  of[method] = patched as T[keyof T]
}

/** The CPU time of this process so far, user and system. */
export const cpuMs = (): number => {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1000
}

const collections = { profiler: new GCProfiler(), isWatched: false, freedBytes: 0 }

/** Grows by the bytes that this process allocates on its heap, from the first call on. */
export const allocatedBytes = (): number => {
  const { profiler, isWatched } = collections
  for (const { beforeGC, afterGC } of isWatched ? profiler.stop().statistics : [])
    collections.freedBytes += beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize
  profiler.start()
  collections.isWatched = true
  return collections.freedBytes + getHeapStatistics().used_heap_size
}

/** The current heap and external memory, garbage included. */
export const heapBytes = (): number => {
  const { heapUsed, external } = process.memoryUsage()
  return heapUsed + external
}

/** The same after a full collection. Needs `--expose-gc`. */
export const liveHeapBytes = (): number => {
  globalThis.gc!()
  globalThis.gc!() // the first collection only schedules the release of buffers
  return heapBytes()
}
