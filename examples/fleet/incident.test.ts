// incident.jsonl comes from record-incident.ts, with its values converted to the current schema.
// Run this test with: npx jest examples/fleet
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { replay, SimulatedCluster, withCluster } from 'grapevine-rx/testing'
import { lostJobs$ } from './server/src/leases.js'
import { schema } from './server/src/schema.js'

test("the gateway requeues only a killed worker's unfinished jobs when that worker restarts", () => {
  const cluster = new SimulatedCluster({ options: { schema } })
  const gateway = replay(cluster, readFileSync(join(__dirname, 'incident.jsonl'), 'utf8'))

  withCluster({ cluster, columnMs: 1000 }, ({ expectStream }) => {
    expectStream(gateway.membership$).toMatchObject('-f--r----', { f: { kind: 'failed' }, r: { kind: 'restarted' } })
    expectStream(lostJobs$(gateway)).toBe('          ----(ab)-', { a: 'report', b: 'video' })
  })
})
