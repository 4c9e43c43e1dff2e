import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { jobsWithoutLease$, lostJobs$ } from '../../examples/fleet/gateway.js'
import { schema } from '../../examples/fleet/schema.js'
import { replay, SimulatedCluster } from '../../src/tools/testing/index.js'
import { sourceFlags } from '../support/node-flags.js'
import { runNode } from '../support/processes.js'
import { root } from './support.js'

const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-fleet-'))
afterAll(() => rmSync(folder, { recursive: true }))

const run = (file: string, ...args: string[]) =>
  runNode([...sourceFlags, join('examples/fleet', file), ...args], { cwd: root, timeout: 150_000 })

test('the gateway of the fleet requeues the jobs of a killed worker, in a real run and in its replay', async () => {
  const recordingPath = join(folder, 'incident.jsonl')
  const { stdout } = await run('main.ts', recordingPath)
  const requeued = stdout.match(/(?<=requeues )\w+/g)
  expect(stdout).toMatch(/^ada failed$[^]*^ada restarted$/m)
  expect(requeued?.toSorted()).toEqual(['report', 'video'])
  expect(stdout.match(/(?<=has finished )\w+/g)?.toSorted()).toEqual(['backup', 'invoice', 'report', 'video'])

  const cluster = new SimulatedCluster({ options: { schema } })
  const replayed: string[] = []
  lostJobs$(replay(cluster, readFileSync(recordingPath, 'utf8'))).subscribe((job) => replayed.push(job))
  cluster.advanceBy(150_000)
  expect(replayed).toEqual(requeued)
}, 180_000)

test('a gateway that starts finds the job of a worker that has crashed before, and no running job', async () => {
  const cluster = new SimulatedCluster({ options: { schema }, link: { latencyMs: 20 } })
  const [ada, bob] = cluster.startMany(['ada', 'bob'])
  ada.set('lease:invoice', 'invoice', { ttlMs: 60_000 })
  bob.set('lease:video', 'video', { ttlMs: 60_000 })
  cluster.advanceBy(2000)
  cluster.crash('bob')
  cluster.advanceBy(5000)

  const found: string[] = []
  jobsWithoutLease$(cluster.start('gateway'), ['invoice', 'video']).subscribe((job) => found.push(job))
  await cluster.advanceByAsync(5000)
  expect(found).toEqual(['video'])
})

test('a job is lost only when the last worker that holds its lease has crashed', () => {
  const cluster = new SimulatedCluster({ options: { schema }, link: { latencyMs: 20 } })
  const [gateway, ada, bob] = cluster.startMany(['gateway', 'ada', 'bob'])
  const lost: string[] = []
  lostJobs$(gateway).subscribe((job) => lost.push(job))
  ada.set('lease:video', 'video', { ttlMs: 10_000 })
  bob.set('lease:video', 'video', { ttlMs: 60_000 })
  cluster.advanceBy(2000)

  cluster.crash('ada')
  cluster.advanceBy(15_000)
  expect(lost).toEqual([])

  cluster.restart('bob')
  cluster.advanceBy(5000)
  expect(lost).toEqual(['video'])
})
