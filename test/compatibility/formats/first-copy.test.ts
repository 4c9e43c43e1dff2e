import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { NEVER } from 'rxjs'
import { createMessages } from '../../../src/features/messages/index.js'
import { createSharedMap } from '../../../src/features/shared-map/index.js'
import { SimulatedCluster } from '../../../src/tools/testing/index.js'

type Calls = Record<string, { readonly request: object; readonly response: object }>
const golden = JSON.parse(readFileSync(join(__dirname, 'shared-map-v1.json'), 'utf8')) as Calls

test('a replica that is partway through its first copy names its source in its `compare` response', async () => {
  const { request, response } = golden['comparison during a first copy']!
  const cluster = new SimulatedCluster()
  const [holder, copier, joiner] = cluster.startMany(['holder', 'copier', 'joiner'])
  holder.namespace('shared-map:flags').set('replica', { format: 1, id: 7 })
  const source = createMessages(holder, { namespace: 'map:flags' })
  source.answer('compare', () => ({ id: 7, wallMs: 0, hashes: Buffer.alloc(4096, 1), purgedUntilMs: 0 }))
  source.answer('pull', () => NEVER)
  createSharedMap(copier, 'flags')
  const caller = createMessages(joiner, { namespace: 'map:flags' })
  cluster.advanceBy(5000)
  const anyNumber: unknown = expect.any(Number)
  const answer = await cluster.settle(caller.request(copier.name, 'compare', request))
  expect(answer).toEqual({ ...response, id: anyNumber, wallMs: anyNumber })
})
