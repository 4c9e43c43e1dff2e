import { subscribe } from 'node:diagnostics_channel'
import { Socket } from 'node:net'
import { GCProfiler, getHeapStatistics } from 'node:v8'

/**
 * Counts the bytes that this process writes to any TCP socket. Only the payload counts, not the headers that the OS
 * adds.
 */
export class Traffic {
  readonly #open = new Set<Socket>()
  #bytes = 0

  /** Starts counting. Sockets that are already open are ignored. */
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

  /** Adds closed sockets' bytes to the total, and stops tracking those sockets. */
  #releaseClosed(): void {
    for (const socket of this.#open) {
      if (!socket.destroyed) continue
      this.#bytes += socket.bytesWritten
      this.#open.delete(socket)
    }
  }
}

/** Patches a method so that `before` runs ahead of every call. */
const patch = <T extends object>(of: T, method: keyof T, before: (self: T) => void): void => {
  const original = of[method] as (...parameters: unknown[]) => unknown
  const patched = function (this: T, ...parameters: unknown[]): unknown {
    before(this)
    return original.apply(this, parameters)
  }
  of[method] = patched as T[keyof T]
}

/** Returns this process's total CPU time so far (user plus system). */
export const cpuMs = (): number => {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1000
}

const collections = { profiler: new GCProfiler(), isWatched: false, freedBytes: 0 }

/**
 * Returns a running total of heap bytes allocated, including those since freed. Tracking starts with the first call.
 */
export const allocatedBytes = (): number => {
  const { profiler, isWatched } = collections
  for (const { beforeGC, afterGC } of isWatched ? profiler.stop().statistics : [])
    collections.freedBytes += beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize
  profiler.start()
  collections.isWatched = true
  return collections.freedBytes + getHeapStatistics().used_heap_size
}

/** Returns the current heap usage plus external memory, including garbage. */
export const heapBytes = (): number => {
  const { heapUsed, external } = process.memoryUsage()
  return heapUsed + external
}

/** Returns `heapBytes()` after a full garbage collection. Requires `--expose-gc`. */
export const liveHeapBytes = (): number => {
  globalThis.gc!()
  globalThis.gc!() // the first collection only schedules buffers to be freed
  return heapBytes()
}
