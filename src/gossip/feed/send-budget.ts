// Bounds the memory that all of a process's event streams spend on data that their clients haven't read yet.
import { getHeapStatistics } from 'node:v8'
import { cutOff, flush, isAbandoned, type NodeResponse } from './http-response.js'

/** What Node keeps for a queued write besides its text: the chunk's framing, and a record for each piece. */
const bytesPerWrite = 400
/** How much the streams may write between two checks. A check visits every stream that has written since the last. */
const bytesPerCheck = 4 * 1024 * 1024
/** How long a healthy client may take to read a broadcast. */
const graceMs = 1000
/** How much a healthy client may still have queued when the next event of a burst is written. */
const graceBytes = 512 * 1024
/** An event of this size or more is queued as a `Buffer`, which lives outside the heap. */
const largeEventBytes = 16 * 1024

/** A response's queue, as it was after its latest write. */
interface Queue {
  readonly length: number
  readonly costBytes: number
  /** The part of the cost that's on the heap. */
  readonly heapBytes: number
  /** Until when the client counts as healthy, on the monotonic clock. */
  readonly graceEndMs: number
}

const queues = new Map<NodeResponse, Queue>()
let uncheckedBytes = 0
let heapLimit = 0
let lastLargeEvent: WeakRef<Buffer> | undefined

/**
 * Writes an event of `bytes` bytes. If the queues of all streams then cost more than a third of the heap limit,
 * disconnects the clients that are furthest behind. Those that have only just got a broadcast are spared, as long as
 * the process can afford it.
 */
export const writeWithinBudget = (response: NodeResponse, event: string, bytes: number): void => {
  if (response.writableEnded || response.destroyed) return
  const isLarge = bytes >= largeEventBytes
  // Text counts twice: V8 may use two bytes per character, and the socket makes a copy of what it's sending.
  const addedBytes = 2 * bytes + bytesPerWrite
  const unreadBytes = costOf(response)
  const graceEndMs = graceEndOf(response, unreadBytes)
  const stringBytes = bytes === event.length ? bytes : 2 * event.length
  const heapBytes = costOf(response, 'heapBytes') + bytesPerWrite + (isLarge ? 0 : stringBytes)
  response.write(isLarge ? sharedBufferOf(event) : event)
  queues.set(response, { length: response.writableLength, costBytes: unreadBytes + addedBytes, heapBytes, graceEndMs })
  uncheckedBytes += addedBytes
  if (uncheckedBytes >= bytesPerCheck) enforceBudget()
}

/** Stops tracking a response that has closed. */
export const releaseBudget = (response: NodeResponse): void => void queues.delete(response)

/**
 * Encodes an event so that a broadcast's clients share one copy. Disconnecting them wouldn't free their own copies in
 * time, because Node keeps a destroyed response's queue until the broadcast is over.
 */
const sharedBufferOf = (event: string): Buffer => {
  const encoded = Buffer.from(event)
  const last = lastLargeEvent?.deref()
  if (last?.equals(encoded) === true) return last
  lastLargeEvent = new WeakRef(encoded)
  return encoded
}

/** Estimates what a response's queue costs now, from the part of it that's still unsent. */
const costOf = (response: NodeResponse, measure: 'costBytes' | 'heapBytes' = 'costBytes'): number => {
  const queue = queues.get(response)
  if (queue === undefined || !(queue.length > 0)) return 0
  return queue[measure] * Math.min(1, response.writableLength / queue.length)
}

/** The grace period starts with a write to an empty queue, and ends early if a burst piles up. */
const graceEndOf = (response: NodeResponse, unreadBytes: number): number => {
  if (unreadBytes === 0) return performance.now() + graceMs
  return unreadBytes > graceBytes ? -Infinity : (queues.get(response) as Queue).graceEndMs
}

/** A fixed budget would either exhaust a small heap, or disconnect a large server's clients during a burst. */
const budgetBytes = (): number => heapLimit / 3

/** Reads the heap limit only if the last one is too low. Bun's limit grows with its heap, which it walks to answer. */
const isWithinBudget = (costBytes: number): boolean => {
  if (costBytes > budgetBytes()) heapLimit = getHeapStatistics().heap_size_limit
  return costBytes <= budgetBytes()
}

const enforceBudget = (): void => {
  uncheckedBytes = 0
  for (const response of queues.keys()) if (costOf(response) === 0 || isAbandoned(response)) queues.delete(response)
  const responses = [...queues.keys()]
  if (isWithinBudget(responses.reduce((bytes, response) => bytes + costOf(response), 0))) return
  const budget = budgetBytes()
  // During a broadcast, even clients that keep up have a queue, because Node hasn't tried to send it yet.
  for (const response of responses) flush(response)
  const nowMs = performance.now()
  let kept = { costBytes: 0, heapBytes: 0 }
  for (const response of responses.sort((one, other) => costOf(one) - costOf(other))) {
    const costBytes = kept.costBytes + costOf(response)
    const heapBytes = kept.heapBytes + costOf(response, 'heapBytes')
    // Even healthy clients can't exceed the budget on the heap, or queue more text in all than the heap could hold.
    const isAffordable = heapBytes <= budget && costBytes <= 2 * heapLimit
    const isHealthy = nowMs < (queues.get(response)?.graceEndMs ?? Infinity)
    if (costBytes <= budget || (isHealthy && isAffordable)) {
      kept = { costBytes, heapBytes }
    } else {
      queues.delete(response)
      cutOff(response)
    }
  }
}
