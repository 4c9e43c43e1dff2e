// Divides the files with slow tests into those that only compute, and those that depend on real time or on the garbage collector.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { slowTag } from './slow-tag.js'

const folder = join(import.meta.dirname, '..')
const read = (file) => readFileSync(join(folder, file), 'utf8')

/** A wrong match only costs time. A missing one lets a test with real timeouts run at the lowest priority in CI. */
const signsOfRealTime = [
  /^import (?!type).* from '(execa|playwright-core|node:(dgram|http|http2|https|net|tls|v8|worker_threads))'/m,
  /\b(createGossip|tcpTransport|inspect|new Gossiper)[(<]/,
  /\b(setTimeout(?! as afterTimers)|setInterval|autoAdvance|Date\.now|performance\.now|process\.(cpuUsage|hrtime))\b/,
]

/** This helper calls `createGossip` with a virtual clock and network. */
const virtualCluster = join('support', 'virtual-cluster.ts')

/** A test file, and the modules of `test` that it imports directly or indirectly. */
function withHelpers(testFile) {
  const files = new Set([testFile])
  for (const file of files) {
    for (const [, name] of read(file).matchAll(/from '(\.[^']+)\.js'/g)) {
      const helper = join(dirname(file), `${name}.ts`)
      const isSource = helper.startsWith(join('..', 'src'))
      if (!isSource && helper !== virtualCluster && existsSync(join(folder, helper))) files.add(helper)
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
