// Checks the timings and messages that the guides quote for the default options.
import { createGossip, nssocketTransport } from 'grapevine-rx'
import { createJobs } from 'grapevine-rx/jobs'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { filter, firstValueFrom, NEVER, of } from 'rxjs'
import { firstReportMs } from '../../src/gossip/core/joining/joining.js'
import { generateKey } from '../../src/gossip/network/security/keyring.js'
import { outcomeOf, startThree } from '../features/messages/simulated.js'
import { makeAuthority } from '../gossip/network/security/certificates.js'
import { read, rowsUnder } from './support.js'

const startCluster = (size: number): SimulatedCluster => {
  const cluster = new SimulatedCluster({ link: { latencyMs: 1 } })
  cluster.startMany(Array.from({ length: size }, (_, i) => `n${i}`))
  cluster.advanceBy(30_000)
  return cluster
}

describe.each([3, 30])('with %i nodes and default options', (size) => {
  const timeUntilAllReport = (fault: (cluster: SimulatedCluster) => void): number | undefined => {
    const cluster = startCluster(size)
    const others = cluster.names.filter((name) => name !== 'n1').map((name) => cluster.gossip(name))
    fault(cluster)
    return cluster.runUntil(() => others.every(({ peers }) => peers.get('n1:7000')?.status === 'failed'), 30_000, 10)
  }

  test('every peer marks a crashed process as failed within 1.5 s', () => {
    expect(timeUntilAllReport((cluster) => cluster.crash('n1'))).toBeLessThan(1500)
  })

  test('every peer marks an unreachable machine as failed within 6.5 s', () => {
    expect(timeUntilAllReport((cluster) => cluster.network.partition(['n1']))).toBeLessThan(6500)
  })
})

test('leave() waits 25 s for work that never finishes, then reports leave-timeout', () => {
  const cluster = startCluster(2)
  const gossip = cluster.gossip('n1')
  const kinds: string[] = []
  gossip.diagnostics$.subscribe(({ kind }) => kinds.push(kind))
  gossip.delayLeave('uploads', NEVER)
  void gossip.leave()
  expect(cluster.runUntil(() => gossip.status === 'stopped', 30_000, 100)).toBe(25_000)
  expect(kinds).toEqual(['leave-timeout'])
})

test('a request times out after 10 s, or fails with UNAVAILABLE after 3 s if the peer is unknown', async () => {
  const { cluster, a, b } = startThree()
  b.answer('wait', () => NEVER)
  const failureOf = (peer: string) => {
    const outcome = outcomeOf(a.request(peer, 'wait'))
    const afterMs = cluster.runUntil(() => outcome.length > 0, 20_000, 100)
    return [...outcome, Math.floor(afterMs! / 1000)]
  }
  expect([failureOf(b.name), failureOf('unknown')]).toEqual([
    ['TIMEOUT', 10],
    ['UNAVAILABLE', 3],
  ])
})

test('a job starts within 0.4 s of its scheduled time', () => {
  const cluster = startCluster(3)
  const delaysMs: number[] = []
  for (const name of cluster.names) {
    createJobs(cluster.gossip(name)).schedule('report', '*/10 * * * * *', ({ scheduledAt }) => {
      delaysMs.push(cluster.now() - scheduledAt.getTime())
    })
  }
  cluster.advanceBy(35_000)
  expect(delaysMs).toHaveLength(3)
  for (const delayMs of delaysMs) expect(Math.abs(delayMs - 200)).toBeLessThanOrEqual(200)
})

/**
 * Returns the diagnostic that a TLS node reports when its seed doesn't use TLS. Uses real sockets, since the simulation
 * has no TLS.
 */
const failedHandshake = async (): Promise<string> => {
  await using seed = createGossip({ cluster: 'b' })
  await seed.start()
  const transport = nssocketTransport({ tls: await (await makeAuthority()).issue('a') })
  await using node = createGossip({ cluster: 'b', name: 'a', seeds: seed.name }, { transport })
  const reported = firstValueFrom(node.diagnostics$.pipe(filter(({ severity }) => severity !== 'info')))
  await node.start()
  return (await reported).message
}

test('every message quoted under Troubleshooting is really reported by a node that fails to connect', async () => {
  const cluster = new SimulatedCluster()
  const nodes = {
    seed: { cluster: 'b', seeds: ['seed:7000'] },
    misnamed: { cluster: 'a', seeds: ['seed:7000'] },
    encrypted: { cluster: 'b', seeds: ['seed:7000'], encryptionKeys: [generateKey()] },
    unlisted: { cluster: 'b', seeds: of([]) },
    lost: { cluster: 'b', seeds: ['nowhere:7000'] },
    blocked: { cluster: 'b', seeds: of(['blocked:7000', 'firewalled:7000']) },
    proxied: { cluster: 'b', seeds: of(['proxied:7000', 'nowhere:7000']), advertise: 'sidecar:7000' },
  }
  cluster.network.partition(['firewalled'])
  const messages = [await failedHandshake()]
  for (const [name, options] of Object.entries(nodes)) {
    const gossip = cluster.prepare(name, { options })
    gossip.diagnostics$.subscribe(({ message }) => messages.push(message))
    if (name === 'seed') gossip.delayReady('cache', NEVER)
    cluster.run(name)
  }
  cluster.advanceBy(firstReportMs + 5000)
  const symptoms = rowsUnder(read('docs/reference/diagnostics.md'), /^Symptom$/)
  const quotes = symptoms.flatMap(([symptom = '']) => /^"(.*?)"/.exec(symptom)?.[1] ?? [])
  expect(quotes.length).toBeGreaterThan(4)
  for (const quote of quotes) expect(messages.join('\n')).toMatch(new RegExp(quote.replaceAll('...', '.*')))
})
