// Checks that the package reads `Math` once per file instead of on every use, because reading a global is slow in
// Jest's sandbox. See `cacheGlobals` in build-plugins.mjs. Nothing is timed, so a busy machine can't fail the check.
import { Failed, manifest, run } from './steps.mjs'

const program = `
  const { SimulatedCluster } = require('${manifest.name}/testing')
  const cluster = new SimulatedCluster()
  cluster.startMany(['a', 'b', 'c'])
  const math = Math
  let reads = 0
  Object.defineProperty(globalThis, 'Math', { get: () => ((reads += 1), math) })
  cluster.advanceBy(10_000)
  console.log(String(reads))`

export function checkGlobalReads(cwd) {
  const reads = Number(run(process.execPath, ['--input-type=commonjs', '--eval', program], { cwd }))
  if (reads > 0) throw new Failed(`ten simulated seconds read the global Math ${reads} times, which is slow under Jest`)
}
