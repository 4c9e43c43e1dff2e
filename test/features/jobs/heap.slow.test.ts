import { buildSync } from 'esbuild'
import { execaSync } from 'execa'

// Returns a script that prints the heap usage per schedule. It runs in its own process, because Jest's heap also holds
// other tests.
const scriptFor = (expressions: number): string => `
  import { createJobs } from './src/features/jobs/index.ts'
  import { SimulatedCluster } from './src/tools/testing/index.ts'
  const heapBytes = () => (gc(), gc(), process.memoryUsage().heapUsed)
  const cluster = new SimulatedCluster()
  const jobs = (globalThis.jobs = createJobs(cluster.start('a')))
  cluster.advanceBy(5000)
  const before = heapBytes()
  for (let i = 0; i < 1000; i++) {
    const minute = i % ${expressions}
    jobs.schedule('tenant-' + i, [minute % 60, 3 + Math.floor(minute / 60), '* * *'].join(' '), () => {})
  }
  cluster.advanceBy(200)
  process.stdout.write(String((heapBytes() - before) / 1000))`

test.each([1, 1000])('1,000 schedules use under 10 kB of heap each (distinct cron expressions: %i)', (expressions) => {
  const stdin = { contents: scriptFor(expressions), resolveDir: '.' }
  const [bundle] = buildSync({ stdin, bundle: true, write: false, platform: 'node', logLevel: 'error' }).outputFiles
  // With background compilation, the result varies by about 200 bytes, which is most of the margin.
  const { stdout: bytes } = execaSync(process.execPath, ['--expose-gc', '--single-threaded'], { input: bundle!.text })
  expect(parseFloat(bytes)).toBeLessThan(10_000)
})
