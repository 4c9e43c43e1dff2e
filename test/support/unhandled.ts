import { config } from 'rxjs'

/**
 * Runs `act`, and returns the errors that subscribers throw meanwhile. RxJS would otherwise rethrow them from a timer
 * and crash the process.
 */
export const unhandledDuring = async (act: () => Promise<void> | void): Promise<unknown[]> => {
  const unhandled: unknown[] = []
  config.onUnhandledError = (cause) => unhandled.push(cause)
  try {
    await act()
  } finally {
    await new Promise((resolve) => setTimeout(resolve)) // let RxJS's pending timers fire first
    config.onUnhandledError = null
  }
  return unhandled
}
