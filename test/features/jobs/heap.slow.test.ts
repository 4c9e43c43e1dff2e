import { buildSync } from 'esbuild'
import { execaSync } from 'execa'

// In a process of its own, because the heap of Jest holds other tests.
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

test.each([1, 1000])('each of 1,000 schedules with %i expressions takes less than 10 kB of heap', (expressions) => {
  const stdin = { contents: scriptFor(expressions), resolveDir: '.' }
  const [bundle] = buildSync({ stdin, bundle: true, write: false, platform: 'node', logLevel: 'error' }).outputFiles
  const { stdout: bytes } = execaSync(process.execPath, ['--expose-gc'], { input: bundle!.text })
  expect(parseFloat(bytes)).toBeLessThan(10_000)
})
