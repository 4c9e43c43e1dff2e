// Jest runs each test file in a new AsyncLocalStorage and never disables it. Up to Node 22, every enabled storage adds
// a property to every promise, timer and AsyncResource, so each file would slow down the later files in its worker.
import { AsyncLocalStorage } from 'node:async_hooks'

const enabled = new Set()

const { run } = AsyncLocalStorage.prototype
AsyncLocalStorage.prototype.run = function (...parameters) {
  enabled.add(this)
  return run.apply(this, parameters)
}

/** Disables every storage used so far. Call it after each test file. A storage re-enables itself on its next `run`. */
export function disableStorages() {
  for (const storage of enabled) storage.disable()
  enabled.clear()
}
