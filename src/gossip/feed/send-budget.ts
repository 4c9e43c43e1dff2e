// Bounds the memory that all of a process's event streams spend on data that their clients haven't read yet.
import { getHeapStatistics } from 'node:v8'
import { cutOff, flush, isAbandoned, type NodeResponse } from './http-response.js'

/** What Node keeps for a queued write besides its text: the chunk's framing, and a record for each piece. */
const bytesPerWrite = 400
/** How much the streams may write between two checks. A check visits every stream that has written since the last. */
const bytesPerCheck = 4 * 1024 * 1024

/** A response's queue, as it was after its latest write. */
interface Queue {
  readonly length: number
  readonly costBytes: number
}

const queues = new Map<NodeResponse, Queue>()
let uncheckedBytes = 0

/**
 * Writes an event of `bytes` bytes. If the queues of all streams then cost more than a third of the heap limit,
 * disconnects the clients that are furthest behind.
 */
export const writeWithinBudget = (response: NodeResponse, event: string, bytes: number): void => {
  if (response.writableEnded || response.destroyed) return
  // Text counts twice: V8 may use two bytes per character, and the socket makes a copy of what it's sending.
  const addedBytes = 2 * bytes + bytesPerWrite
  const costBytes = costOf(response) + addedBytes
  response.write(event)
  queues.set(response, { length: response.writableLength, costBytes })
  uncheckedBytes += addedBytes
  if (uncheckedBytes >= bytesPerCheck) enforceBudget()
}

/** Stops tracking a response that has closed. */
export const releaseBudget = (response: NodeResponse): void => void queues.delete(response)

/** Estimates what a response's queue costs now, from the part of it that's still unsent. */
const costOf = (response: NodeResponse): number => {
  const { length = 0, costBytes = 0 } = queues.get(response) ?? {}
  return length > 0 ? costBytes * Math.min(1, response.writableLength / length) : 0
}

const enforceBudget = (): void => {
  uncheckedBytes = 0
  for (const response of queues.keys()) if (costOf(response) === 0 || isAbandoned(response)) queues.delete(response)
  if (queues.size === 0) return
  // A fixed budget would either exhaust a small heap, or disconnect a large server's clients during a burst.
  let freeBytes = getHeapStatistics().heap_size_limit / 3
  const responses = [...queues.keys()]
  if (responses.reduce((bytes, response) => bytes + costOf(response), 0) <= freeBytes) return
  // During a broadcast, even clients that keep up have a queue, because Node hasn't tried to send it yet.
  for (const response of responses) flush(response)
  for (const response of responses.sort((one, other) => costOf(one) - costOf(other))) {
    freeBytes -= costOf(response)
    if (freeBytes >= 0) continue
    queues.delete(response)
    cutOff(response)
  }
}
