import { toSlot } from '../../../../lib/schedulers.js'
import type { PortTime } from './port.js'

/**
 * Like `setTimeout`, but handles pending I/O before running the callback. Returns a cancel function.
 *
 * After a pause, Node runs expired timers before it reads sockets, so a plain timeout would fire even though the
 * response arrived in time. The delay is split into `steps`, so a CPU-starved process reads its sockets at least that
 * many times.
 */
export const setIoTimeout = (
  ms: number,
  onTimeout: () => void,
  { keepsAlive = true, steps = 1 } = {},
): (() => void) => {
  let soon: NodeJS.Immediate | undefined
  let stepsLeft = steps
  const timer = setTimeout(() => {
    stepsLeft -= 1
    if (stepsLeft > 0) timer.refresh()
    else soon = setImmediate(onTimeout)
  }, ms / steps)
  if (!keepsAlive) timer.unref()
  return () => {
    clearTimeout(timer)
    clearImmediate(soon)
  }
}

export const realTime: PortTime = {
  now: () => performance.now(),
  later: (ms, work) => {
    if (ms === 0) {
      const immediate = setImmediate(work)
      return () => clearImmediate(immediate)
    }
    const timer = setTimeout(work, toSlot(ms)).unref()
    return () => clearTimeout(timer)
  },
  timeout: (ms, work, steps = 1) => setIoTimeout(ms, work, { keepsAlive: false, steps }),
}

/**
 * Resolves to whether `work` settles within `ms`. Aborting `signal` ends the wait. The timer doesn't keep the process
 * alive.
 */
export const isSettledIn = (ms: number, work: Promise<unknown>, signal?: AbortSignal): Promise<boolean> =>
  new Promise((resolve) => {
    const settle = (isSettled: boolean) => (): void => {
      cancelTimeout()
      resolve(isSettled)
    }
    const cancelTimeout = setIoTimeout(ms, settle(false), { keepsAlive: false })
    signal?.addEventListener('abort', settle(false))
    work.then(settle(true), settle(true))
  })

/**
 * A single timer for all connections' deadlines. It's only reset when a new deadline is earlier than all the others.
 * Postponing a deadline on every message therefore costs nothing: the timer fires at the old time, finds nothing due,
 * and is set for the next deadline. It doesn't keep the process alive.
 */
export class Watchdog {
  #cancelTimeout: (() => void) | undefined
  #wakesAtMs = Infinity

  constructor(private readonly connections: Iterable<{ readonly dueMs: number; overdue(): void }>) {}

  expect(dueMs: number): void {
    if (dueMs >= this.#wakesAtMs) return
    this.#cancelTimeout?.()
    this.#wakesAtMs = dueMs
    const ms = toSlot(Math.ceil(dueMs - performance.now()))
    this.#cancelTimeout = setIoTimeout(ms, () => this.#check(), { keepsAlive: false })
  }

  #check(): void {
    const nowMs = performance.now()
    this.#wakesAtMs = Infinity
    for (const connection of this.connections) if (connection.dueMs <= nowMs) connection.overdue()
    let nextMs = Infinity
    for (const { dueMs } of this.connections) nextMs = Math.min(nextMs, dueMs)
    this.expect(nextMs)
  }
}
