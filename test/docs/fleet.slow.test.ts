import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { lostJobs$ } from '../../examples/fleet/server/src/leases.js'
import { schema } from '../../examples/fleet/server/src/schema.js'
import { replay, SimulatedCluster } from '../../src/tools/testing/index.js'
import { sourceFlags } from '../support/node-flags.js'
import { runNode } from '../support/processes.js'
import { root } from './support.js'

const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-fleet-'))
afterAll(() => rmSync(folder, { recursive: true }))

const run = (file: string, ...args: string[]) =>
  runNode([...sourceFlags, join('examples/fleet', file), ...args], { cwd: root, timeout: 150_000 })

test("the fleet example's gateway requeues a killed worker's jobs, both live and in a replay", async () => {
  const recordingPath = join(folder, 'incident.jsonl')
  const { stdout } = await run('record-incident.ts', recordingPath)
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
