import { readFileSync } from 'node:fs'
import { TestEnvironment } from 'jest-environment-node'
import { disableStorages } from './async-storages.js'
import { skipIfUnsupported } from './needs-tag.js'

/** A test file that replaces or reloads modules, or registers a global tracer, needs a sandbox of its own. */
const changesModules = /\bjest\.(mock|doMock|resetModules|isolateModules|isolateModulesAsync)\(|TracerProvider\(/

/** The sandbox in which this worker runs its test files, one after the other. */
let sandboxOfWorker

/** A watcher must load the changed sources again, and coverage is counted for each test file. */
const canShare = ({ watch, watchAll, collectCoverage }, testPath) =>
  !watch && !watchAll && !collectCoverage && !changesModules.test(readFileSync(testPath, 'utf8'))

/** Lends a test file the sandbox of the worker, in which `SharedRuntime` keeps its modules. */
export default class SharedEnvironment {
  #sandbox

  constructor(config, context) {
    const isShared = canShare(config.globalConfig, context.testPath)
    if (isShared) sandboxOfWorker ??= new TestEnvironment(config, context)
    this.#sandbox = isShared ? sandboxOfWorker : new TestEnvironment(config, context)

    const { global, moduleMocker, fakeTimers, fakeTimersModern } = this.#sandbox
    Object.assign(this, { isShared, global, moduleMocker, fakeTimers, fakeTimersModern })
  }

  getVmContext() {
    return this.#sandbox.getVmContext()
  }

  exportConditions() {
    return this.#sandbox.exportConditions()
  }

  setup() {
    return this.#sandbox.setup()
  }

  async handleTestEvent(event) {
    if (event.name === 'test_start') await skipIfUnsupported(event.test)
  }

  /** Jest itself restores the spies of the file. */
  async teardown() {
    disableStorages()
    if (!this.isShared) return this.#sandbox.teardown()
    this.fakeTimersModern.useRealTimers()
    // Jest keeps the listeners of a file's results here, and would report the next file to them, too.
    delete this.global[Symbol.for('EVENT_HANDLERS')]
  }
}
