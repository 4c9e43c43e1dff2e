// Polls in real time. In a simulation, use `runUntil` instead.
import { setTimeout as delay } from 'node:timers/promises'

type Condition = () => boolean | Promise<boolean>

interface PollOptions {
  /** Defaults to the real-time suite's test timeout. Checked between polls, so it can't interrupt one that hangs. */
  readonly timeoutMs?: number
  readonly intervalMs?: number
  /** Creates the error to throw on timeout. */
  readonly error?: () => unknown
}

/** Polls a condition, and returns whether it became true before the timeout. */
export const within = async (timeoutMs: number, holds: Condition, intervalMs = 100): Promise<boolean> => {
  const deadlineMs = performance.now() + timeoutMs
  while (performance.now() < deadlineMs) {
    if (await holds()) return true
    await delay(intervalMs)
  }
  return false
}

/** Polls until a condition is true. Throws on timeout. */
export const until = async (holds: Condition, options: PollOptions = {}): Promise<void> => {
  const { timeoutMs = 180_000, intervalMs = 5, error } = options
  if (await within(timeoutMs, holds, intervalMs)) return
  if (error !== undefined) throw error()
  throw new Error(`timed out after ${timeoutMs} ms waiting for ${holds.toString()}`)
}

/** Polls until `read` returns an expected value, and returns it. On timeout, the error shows the last value. */
export const untilValue = async <T>(
  read: () => Promise<T>,
  isExpected: (value: T) => boolean,
  options?: PollOptions,
): Promise<T> => {
  let value!: T
  const holds = async (): Promise<boolean> => {
    value = await read()
    return isExpected(value)
  }
  await until(holds, { intervalMs: 50, error: () => new Error(`still ${JSON.stringify(value)}`), ...options })
  return value
}
