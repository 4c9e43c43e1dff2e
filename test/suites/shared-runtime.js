import { dirname, isAbsolute, join, resolve, sep } from 'node:path'
import jestRuntime from 'jest-runtime'

const Runtime = jestRuntime.default ?? jestRuntime
const sources = join(import.meta.dirname, '../../src', sep)

/** Holds the sources and the packages for all test files of this worker. Nothing tears it down. */
let runtimeOfWorker

const isPackage = (name) => !name.startsWith('.') && !isAbsolute(name) && name !== '@jest/globals'
const isSource = (from, name) => resolve(dirname(from), name).startsWith(sources)

/**
 * Loads the sources and the packages once for each worker, and only the modules of `test` once for each test file.
 * Jest's own runtime loads everything for each file, which takes longer than most files run, and discards the code that
 * V8 has optimized.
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

  /** Jest loads its test framework without a name. That module holds the tests of one file, but its packages do not. */
  requireInternalModule(from, name) {
    if (this.#shared && name !== undefined) return this.#shared.requireInternalModule(from, name)
    return super.requireInternalModule(from, name)
  }

  /** Jest looks up the source map of each file in a stack trace. */
  getSourceMaps() {
    const own = super.getSourceMaps()
    return {
      get: (file) => own.get(file) ?? this.#shared?.getSourceMaps().get(file),
      [Symbol.iterator]: () => own.entries(),
    }
  }
}
