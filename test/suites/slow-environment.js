import { relative } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { keepSuite } from './slow-tag.js'

/** How long Jest waits for a worker to exit by default. */
const exitTimeoutMs = 500
const pollMs = 20

// Node opens these pipes lazily. Open them now so they aren't reported as a test file's leak.
void process.stdin
void process.stdout
void process.stderr

/** Returns the timers, sockets and processes that are keeping this process alive, excluding those in `earlier`. */
function resourcesBeyond(earlier) {
  const resources = process.getActiveResourcesInfo()
  for (const kind of earlier) if (resources.includes(kind)) resources.splice(resources.indexOf(kind), 1)
  return resources
}

/**
 * Extends an environment to run only a file's slow tests, and to report files that would keep the worker from exiting.
 */
export const forSlowTests = (Environment) =>
  class extends Environment {
    #file
    #earlierResources = process.getActiveResourcesInfo()

    constructor(config, context) {
      super(config, context)
      this.#file = relative('.', context.testPath)
    }

    handleTestEvent(event, { rootDescribeBlock }) {
      if (event.name === 'run_start' && !this.#file.endsWith('.slow.test.ts')) keepSuite('slow', rootDescribeBlock)
      return super.handleTestEvent(event)
    }

    async teardown() {
      await super.teardown()
      for (let waitedMs = 0; waitedMs < exitTimeoutMs; waitedMs += pollMs) {
        if (resourcesBeyond(this.#earlierResources).length === 0) return
        await delay(pollMs)
      }
      process.stderr.write(`LEFT OPEN by ${this.#file}: ${resourcesBeyond(this.#earlierResources).join(', ')}\n`)
    }
  }
