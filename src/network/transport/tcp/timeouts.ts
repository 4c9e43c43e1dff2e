/**
 * Like `setTimeout`, but handles pending I/O before the callback. Returns a function that cancels it.
 *
 * After a pause Node runs expired timers before it reads sockets. A plain timeout would then fire although the answer
 * arrived in time.
 */
export const setIoTimeout = (ms: number, onTimeout: () => void, { keepsAlive = true } = {}): (() => void) => {
  let soon: NodeJS.Immediate | undefined
  const timer = setTimeout(() => (soon = setImmediate(onTimeout)), ms)
  if (!keepsAlive) timer.unref()
  return () => {
    clearTimeout(timer)
    clearImmediate(soon)
  }
}

/** Whether the work succeeds or fails within this time. `signal` stops waiting. The timer never keeps the process alive. */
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
