import { readFileSync } from 'node:fs'
import { TestEnvironment } from 'jest-environment-node'
import { skipIfUnsupported } from './needs-tag.js'

/** Matches test files that need their own sandbox, because they mock, fake or reload modules, or register a tracer. */
const changesModules =
  /\bjest\.(mock|doMock|resetModules|isolateModules|isolateModulesAsync)\(|(TracerProvider|loadFakePackage)\(/

/** The sandbox shared by the test files that this worker runs. */
let sandboxOfWorker

/**
 * Returns whether a test file can use the shared sandbox. Watch mode has to reload changed sources, and coverage is
 * collected per test file, so neither can share.
 */
const canShare = ({ watch, watchAll, collectCoverage }, testPath) =>
  !watch && !watchAll && !collectCoverage && !changesModules.test(readFileSync(testPath, 'utf8'))

/** Runs a test file in the worker's shared sandbox, where `SharedRuntime` caches modules, unless it needs its own. */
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

  /** Cleans up after a test file. Spies are left alone, because Jest restores them. */
  async teardown() {
    if (!this.isShared) return this.#sandbox.teardown()
    this.fakeTimersModern.useRealTimers()
    // Jest stores a file's result listeners here, and would otherwise send them the next file's results too.
    delete this.global[Symbol.for('EVENT_HANDLERS')]
  }
}
