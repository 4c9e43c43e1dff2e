import { dirname, isAbsolute, join, resolve, sep } from 'node:path'
import jestRuntime from 'jest-runtime'

const Runtime = jestRuntime.default ?? jestRuntime
const sources = join(import.meta.dirname, '../../src', sep)

/** The runtime that caches `src` and package modules for all of this worker's test files. It's never torn down. */
let runtimeOfWorker

const isPackage = (name) => !name.startsWith('.') && !isAbsolute(name) && name !== '@jest/globals'
const isSource = (from, name) => resolve(dirname(from), name).startsWith(sources)

/**
 * Loads `src` and packages once per worker, and reloads only the modules in `test` for each test file. Jest's own
 * runtime reloads everything per file, which takes longer than most files take to run and throws away V8's optimized
 * code.
 */
export default class SharedRuntime extends Runtime {
  #shared

  constructor(config, environment, ...rest) {
    super(config, environment, ...rest)
    if (!environment.isShared) return
    runtimeOfWorker ??= new Runtime(config, environment, ...rest)
    this.#shared = runtimeOfWorker
  }

  requireModuleOrMock(from, name) {
    if (this.#shared && (isPackage(name) || isSource(from, name))) return this.#shared.requireModuleOrMock(from, name)
    return super.requireModuleOrMock(from, name)
  }

  /**
   * Shares Jest's internal modules, except the test framework itself, which holds one file's tests. Jest loads that
   * module without a `name`.
   */
  requireInternalModule(from, name) {
    if (this.#shared && name !== undefined) return this.#shared.requireInternalModule(from, name)
    return super.requireInternalModule(from, name)
  }

  /** Includes the shared runtime's source maps, which Jest needs to map stack traces. */
  getSourceMaps() {
    const own = super.getSourceMaps()
    return {
      get: (file) => own.get(file) ?? this.#shared?.getSourceMaps().get(file),
      [Symbol.iterator]: () => own.entries(),
    }
  }
}
