import { mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runNode } from '../../support/processes.js'
import { buildNestProgram } from '../nest-program.js'
import { blockWith, root } from '../support.js'

/** Serves the guide's controller on a node whose peer holds a lease, and prints both routes' responses. */
const program = `
  import { Test } from '@nestjs/testing'
  import { SimulatedCluster } from 'grapevine-rx/testing'
  import { schema } from './schema.js'
  ${blockWith('docs/guides/nestjs.md', 'class ClusterController')}
  const cluster = new SimulatedCluster({ options: { schema } })
  const [gateway, ada] = cluster.startMany(['gateway', 'ada'])
  ada.set('lease:report', { percent: 5 })
  cluster.runUntilSettled()
  const providers = [{ provide: GossipService, useValue: gateway }]
  const module = await Test.createTestingModule({ controllers: [ClusterController], providers }).compile()
  const app = module.createNestApplication()
  await app.listen(0, '127.0.0.1')
  const get = async (route) => (await fetch(await app.getUrl() + '/cluster/' + route)).json()
  console.log(JSON.stringify({ peers: await get('peers'), leases: await get('leases') }))
  process.exit()`

test("the NestJS guide's ClusterController returns the peers and their leases as JSON", async () => {
  const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-routes-'))
  try {
    symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'))
    buildNestProgram(program, join(root, 'examples/fleet/server/src'), join(folder, 'server.mjs'))
    const { stdout } = await runNode([join(folder, 'server.mjs')])
    expect(JSON.parse(stdout)).toMatchObject({
      peers: { 'ada:7000': { status: 'alive' } },
      leases: { 'lease:report': { 'ada:7000': { percent: 5 } } },
    })
  } finally {
    rmSync(folder, { recursive: true })
  }
})
