// In Kubernetes, a crashed pod's address is soon reassigned to another application's pod, while the crashed pod's peers
// keep dialling it.
import { BehaviorSubject } from 'rxjs'
import { createGossip, type Gossip, type GossipOptions, nssocketTransport } from '../../../../src/gossip/index.js'
import { generateKey } from '../../../../src/gossip/network/security/keyring.js'
import { SimulatedCluster } from '../../../../src/tools/testing/index.js'
import { reservePorts } from '../../../support/ports.js'
import { cleanUp, closeAll, next, several } from '../transport/sockets.js'
import { makeAuthority } from './certificates.js'

afterEach(closeAll)

type Options = Partial<GossipOptions>

const key = generateKey()
const otherKey = generateKey()

const errorsOf = (nodes: readonly Pick<Gossip<object>, 'diagnostics$'>[]): string[] => {
  const errors: string[] = []
  for (const { diagnostics$ } of nodes)
    diagnostics$.subscribe(({ severity, message }) => severity === 'error' && errors.push(message))
  return errors
}

/** Starts the three-node `orders` cluster, with node names that differ from their addresses. */
const orders = (options: Options) => {
  const cluster = new SimulatedCluster({ encode: true, options: { cluster: 'orders', ...options } })
  const nodes = ['a', 'b', 'c'].map((host) => cluster.start(host, { options: { name: `pod-${host}` } }))
  cluster.advanceBy(5000)
  return { cluster, nodes }
}

describe.each<[string, Options, Options, RegExp]>([
  ['only a different name', {}, {}, /it belongs to cluster billing, not orders; check "cluster" and "seeds"/],
  ['the same key', { encryptionKeys: [key] }, { encryptionKeys: [key] }, /it belongs to cluster billing, not orders/],
  ['a different key', { encryptionKeys: [key] }, { encryptionKeys: [otherKey] }, /the same "encryptionKeys"/],
  ['no key', { encryptionKeys: [key] }, {}, /the same "encryptionKeys"/],
  ['a key (ours has none)', {}, { encryptionKeys: [key] }, /the same "encryptionKeys"/],
  ['an "admit" that rejects everyone', {}, { admit: () => false }, /check the "admit" option/],
])('if another cluster has %s,', (_, ours, theirs, advice) => {
  const billing = { seeds: [], options: { cluster: 'billing', encryptionKeys: undefined, ...theirs } }

  test("neither side reports errors when one of its nodes reuses our crashed peer's address [slow]", () => {
    const { cluster, nodes } = orders(ours)
    cluster.crash('c')
    cluster.advanceBy(3000)
    const outsider = cluster.start('c', billing)
    const errors = errorsOf([...nodes, outsider])
    cluster.advanceBy(120_000)
    expect(outsider.traffic.received.messages).toBeGreaterThan(10)
    expect(errors).toEqual([])
  })

  test('a node that mistakenly uses it as a seed reports an error with advice [slow]', () => {
    const { cluster } = orders(ours)
    cluster.start('z', billing)
    const misled = cluster.start('d', { seeds: ['a', 'z'] })
    const errors = errorsOf([misled])
    cluster.advanceBy(30_000)
    expect([misled.peers.size, errors]).toEqual([3, [expect.stringMatching(advice)]])
  })
})

test("a node that reuses a crashed node's address reports no errors if that node's cluster doesn't admit it", () => {
  const { cluster } = orders({ admit: ({ name }) => name.startsWith('pod-') })
  cluster.crash('c')
  const errors = errorsOf([cluster.start('c', { seeds: [], options: { cluster: 'billing', admit: undefined } })])
  cluster.advanceBy(30_000)
  expect(errors).toEqual([])
})

test('a node that missed a key rotation while partitioned reports the mismatch, even with no live peers [slow]', () => {
  const keys = new BehaviorSubject([key])
  const cluster = new SimulatedCluster({ options: { encryptionKeys: keys } })
  const behind = cluster.start('a', { options: { encryptionKeys: [key] } })
  cluster.startMany(['b', 'c'])
  cluster.advanceBy(5000)
  cluster.network.partition(['a'])
  cluster.advanceBy(30_000)
  keys.next([otherKey])
  const errors = errorsOf([behind])
  cluster.network.heal()
  cluster.advanceBy(30_000)
  expect(errors).toContainEqual(expect.stringContaining("cannot read this node's messages"))
})

test("no diagnostic is reported when a node certified by another CA reuses a crashed peer's address [slow]", async () => {
  const ours = await makeAuthority()
  const theirs = await makeAuthority()
  const port = await reservePorts()
  const start = async (name: string, options: Options, authority = ours): Promise<Gossip> => {
    const transport = nssocketTransport({ tls: await authority.issue(name) })
    const gossip = createGossip({ cluster: 'orders', name, tuning: { roundIntervalMs: 50 }, ...options }, { transport })
    cleanUp(() => gossip.stop())
    await gossip.start()
    return gossip
  }
  const a = await start('a', {})
  const seeds = [`127.0.0.1:${a.address.port}`]
  await start('b', { seeds })
  const c = await start('c', { seeds, port })
  await next(a.peers$, ({ size }) => size === 2)
  await Promise.all([next(a.failures$), c.stop()])
  const reported: unknown[] = []
  a.diagnostics$.subscribe(({ kind, message }) => kind !== 'own-pause' && reported.push(message))
  await start('z', { cluster: 'billing', port }, theirs)
  let dials = 0
  await next(a.rounds$, ({ contacts }) => contacts.some(({ address }) => address.port === port) && ++dials === 2)
  await several(a.rounds$, 3)
  expect(reported).toEqual([])
})
