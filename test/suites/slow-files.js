// Splits the files with slow tests into two suites: those that are purely CPU-bound, and those that depend on real time
// or the garbage collector.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { slowTag } from './slow-tag.js'

const folder = join(import.meta.dirname, '..')
const read = (file) => readFileSync(join(folder, file), 'utf8')

/**
 * Patterns that suggest a file depends on real time. A false positive only costs time, but a false negative makes a
 * test with real timeouts run at the lowest priority in CI.
 */
const signsOfRealTime = [
  /^import (?!type).* from '(execa|playwright-core|node:(dgram|http|http2|https|net|tls|v8|worker_threads))'/m,
  /\b(createGossip|tcpTransport|inspect|new Gossiper)[(<]/,
  /\b(setTimeout(?! as afterTimers)|setInterval|autoAdvance|Date\.now|performance\.now|process\.(cpuUsage|hrtime))\b/,
]

/** Helpers that match a pattern above, but don't make a test depend on real time. We skip their imports too. */
const exemptHelpers = [
  'support/virtual-cluster.ts', // calls `createGossip` with a virtual clock and network
  'system/histories/workloads/streams/sources/gossiper.ts', // creates a `Gossiper` on a simulated node
  'system/fault-simulation/mutants/run.ts', // runs a simulation in another process, without a timeout
  'compatibility/releases/builds.ts', // runs only git and tar
].map((path) => join(path))

/** Returns a test file plus the modules in `test` that it imports, directly or indirectly. */
function withHelpers(testFile) {
  const files = new Set([testFile])
  for (const file of files) {
    for (const [, name] of read(file).matchAll(/from '(\.[^']+)\.js'/g)) {
      const helper = join(dirname(file), `${name}.ts`)
      const isSource = helper.startsWith(join('..', 'src'))
      if (!isSource && !exemptHelpers.includes(helper) && existsSync(join(folder, helper))) files.add(helper)
    }
  }
  return [...files]
}

const hasSignOfRealTime = (code) => signsOfRealTime.some((sign) => sign.test(code))
const usesRealTime = (file) => withHelpers(file).map(read).some(hasSignOfRealTime)
const hasSlowTests = (file) => file.endsWith('.slow.test.ts') || read(file).includes(slowTag)
const asPattern = (file) => `<rootDir>/test/${file}`

const files = readdirSync(folder, { recursive: true }).filter((file) => file.endsWith('.test.ts') && hasSlowTests(file))

export const realTimeFiles = files.filter(usesRealTime).map(asPattern)
export const simulatedFiles = files.map(asPattern).filter((pattern) => !realTimeFiles.includes(pattern))
