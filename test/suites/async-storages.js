// Jest runs each test file in a new AsyncLocalStorage, and never disables it. Up to Node 22, each enabled storage adds a
// property to each promise, timer and AsyncResource. So each file would slow down all later files of its worker.
import { AsyncLocalStorage } from 'node:async_hooks'

const enabled = new Set()

const { run } = AsyncLocalStorage.prototype
AsyncLocalStorage.prototype.run = function (...parameters) {
  enabled.add(this)
  return run.apply(this, parameters)
}

/** Call this at the end of a test file. A storage that runs again enables itself. */
export function disableStorages() {
  for (const storage of enabled) storage.disable()
  enabled.clear()
}
