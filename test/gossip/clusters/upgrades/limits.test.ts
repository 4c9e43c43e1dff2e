import { filter, firstValueFrom } from 'rxjs'
import type { Limits } from '../../../../src/gossip/node/options/options.js'
import { createGossip, type Diagnostic, type Json } from '../../../../src/gossip/index.js'
import { generateKey } from '../../../../src/gossip/network/security/keyring.js'
import { SimulatedCluster } from '../../../../src/tools/testing/index.js'

const encryptionKeys = [generateKey()]
const low: Limits = { maxMessageBytes: 1200, maxEntryBytes: 64 }
const high: Limits = { maxMessageBytes: 2 ** 24, maxEntryBytes: 2 ** 22, maxKeyBytes: 4096, maxDepth: 500 }

describe.each<[string, string, Json, boolean]>([
  ['an entry larger than maxEntryBytes', 'routes', 'x'.repeat(10_000), true],
  ['an entry larger than maxMessageBytes', 'routes', 'x'.repeat(100_000), true],
  ['a key longer than maxKeyBytes', 'k'.repeat(1000), 1, false],
  ['a value deeper than maxDepth', 'tree', JSON.parse('['.repeat(40) + ']'.repeat(40)) as Json, false],
])('a node that receives %s', (_, key, value, isReported) => {
  const publish = () => {
    const cluster = new SimulatedCluster({ options: { encryptionKeys } })
    const old = cluster.start('old')
    const diagnostics: Diagnostic[] = []
    old.diagnostics$.subscribe((diagnostic) => diagnostics.push(diagnostic))
    const writer = cluster.start('writer', { options: { limits: high } })
    cluster.advanceBy(3000)
    writer.set(key, value)
    writer.set('state', 'ready')
    cluster.advanceBy(3000)
    return { cluster, old, diagnostics }
  }

  test(`still gets later entries, and reports ${isReported ? 'the entry once' : 'nothing'}`, () => {
    const { old, diagnostics } = publish()
    expect(old.value('writer:7000', 'state')).toBe('ready')
    expect(diagnostics).toMatchObject(isReported ? [{ kind: 'limit-exceeded', peer: 'writer:7000', key }] : [])
  })

  test.each(['a member', 'an observer'])("forwards all entries to %s that can't reach the writer [slow]", (role) => {
    const { cluster } = publish()
    cluster.network.cut('writer', 'reader')
    cluster.network.cut('reader', 'writer')
    const reader = cluster.start('reader', { options: { limits: high, observer: role === 'an observer' } })
    cluster.advanceBy(5000)
    expect([reader.value('writer:7000', key), reader.value('writer:7000', 'state')]).toEqual([value, 'ready'])
  })
})

test('nodes with very low and very high limits converge, and messages overshoot by less than one entry [slow]', () => {
  const cluster = new SimulatedCluster({ options: { encryptionKeys }, link: { loss: 0.02 } })
  const start = (size: string, limits: Limits) =>
    cluster.startMany(
      Array.from({ length: 6 }, (_, i) => `${size}${i}`),
      { options: { limits } },
    )
  const small = start('small', low)
  const large = start('large', high)
  let longestBytes = 0
  cluster.network.intercept((encoded, from) => {
    if (from.host.startsWith('small')) longestBytes = Math.max(longestBytes, encoded.length)
  })
  for (const node of large) for (let i = 0; i < 5; i++) node.set(`key${i}`, 'x'.repeat(2000))
  const nodes = [...small, ...large]
  for (const node of nodes) node.set('state', 'ready')
  const hasConverged = () => nodes.every((node) => nodes.every(({ name }) => node.value(name, 'state') === 'ready'))
  expect(cluster.runUntil(hasConverged, 30_000)).toBeDefined()
  expect(longestBytes).toBeGreaterThan(2000)
  expect(longestBytes).toBeLessThan(1200 + 2000)
})

test('a node with default limits receives a 2 MB entry over TCP, as well as the next entry', async () => {
  const options = { cluster: 'limits', host: '127.0.0.1', port: 0, encryptionKeys }
  const old = createGossip(options)
  await old.start()
  const writer = createGossip({ ...options, seeds: [old.name], limits: high })
  try {
    const ready = firstValueFrom(old.updates$.pipe(filter(({ key }) => key === 'state')))
    writer.set('routes', 'x'.repeat(2e6))
    writer.set('state', 'ready')
    await writer.start()
    await ready
    expect(old.value(writer.name, 'routes')).toHaveLength(2e6)
  } finally {
    await Promise.all([old.stop(), writer.stop()])
  }
})
