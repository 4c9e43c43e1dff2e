import { BlockList } from 'node:net'
import type { Diagnostic } from '../../../../src/gossip/node/contract/diagnostic.js'
import type { Admit } from '../../../../src/gossip/node/options/options.js'
import { generateKey } from '../../../../src/gossip/network/security/keyring.js'
import { VirtualCluster } from '../../../support/virtual-cluster.js'

let cluster: VirtualCluster
beforeEach(() => {
  cluster = new VirtualCluster()
})
afterEach(() => cluster.stop())

test.each<[string, Admit, string[]?]>([
  ['rejects it', ({ name }) => name !== 'b'],
  ['rejects it in an encrypted cluster', ({ name }) => name !== 'b', [generateKey()]],
  ['returns a promise', ({ name }) => name !== 'b' || (Promise.resolve(false) as unknown as boolean)],
  ['throws', ({ name }) => (name === 'b' ? (JSON.parse('') as boolean) : true)],
])('a node can\'t join if "admit" %s, and both sides report why [slow]', async (...[, admit, encryptionKeys]) => {
  const a = await cluster.start('a', { admit, encryptionKeys })
  const b = cluster.make('b', { seeds: ['a:9000'], encryptionKeys })
  const diagnostics: Diagnostic[] = []
  for (const node of [a, b]) node.diagnostics$.subscribe((diagnostic) => diagnostics.push(diagnostic))
  await cluster.until(b.start())
  await cluster.start('c', { seeds: ['a:9000'], encryptionKeys })
  cluster.run(3000)
  expect([...a.peers.keys()]).toEqual(['c'])
  expect(diagnostics.map(({ kind }) => kind)).toEqual(expect.arrayContaining(['not-admitted', 'refused-by-peer']))
  expect(diagnostics.find(({ kind }) => kind === 'refused-by-peer')?.message).toContain(
    '"admit" does not accept b; check the "admit" option on that node',
  )
})

test('"admit" receives the IP address in a format that net.BlockList accepts', async () => {
  const blocked = new BlockList()
  blocked.addSubnet('10.1.0.0', 16)
  const seen: string[] = []
  const admit: Admit = ({ address }) => {
    seen.push(address)
    return !blocked.check(address)
  }
  const a = await cluster.start('a', { admit })
  await cluster.start('b', { host: '10.1.0.7', seeds: ['a:9000'] })
  await cluster.start('c', { host: '10.2.0.7', seeds: ['a:9000'] })
  cluster.run(3000)
  expect([...new Set(seen)].sort()).toEqual(['10.1.0.7', '10.2.0.7'])
  expect([...a.peers.keys()]).toEqual(['c'])
})
