// incident.jsonl is a recording of main.ts. Run this test with: npx tsx examples/fleet/gateway.test.ts
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { replay, SimulatedCluster, withCluster } from 'grapevine-rx/testing'
import { lostJobs$ } from './gateway.js'
import { schema } from './schema.js'

await test('the gateway requeues the jobs of a killed worker when it restarts, and no finished job', () => {
  const cluster = new SimulatedCluster({ options: { schema } })
  const gateway = replay(cluster, readFileSync(new URL('incident.jsonl', import.meta.url), 'utf8'))

  withCluster({ cluster, columnMs: 1000 }, ({ expectStream }) => {
    expectStream(gateway.membership$).toMatchObject('-f--r----', { f: { kind: 'failed' }, r: { kind: 'restarted' } })
    expectStream(lostJobs$(gateway)).toBe('          ----(ab)-', { a: 'report', b: 'video' })
  })
})
