// Uses real sockets. To repeat the startup tests 400 times, run `STARTS=400 npx jest test/gossip/node/shared-seed`.
import { randomInt } from 'node:crypto'
import { createGossip, type Gossip, nssocketTransport } from '../../../src/gossip/index.js'
import { tcpProxy } from '../network/transport/proxies.js'
import { cleanUp, closeAll, next } from '../network/transport/sockets.js'

const starts = Number(process.env['STARTS'] ?? 2)
/** A fixed port is safe: it's below the ephemeral range, and each test process has its own loopback addresses. */
const port = 7946
const subnet = `127.${1 + ((process.pid >> 8) % 250)}.${process.pid % 256}`

afterEach(closeAll)

const allKnow = (nodes: readonly Gossip[], count: number) =>
  Promise.all(nodes.map(({ peers$ }) => next(peers$, ({ size }) => size === count)))

describe.each(['a DNS name', 'a load balancer'])('nodes whose only seed is %s', (seedKind) => {
  /**
   * Starts `size` nodes. `shownTo` returns the hosts that the seed currently leads to, as seen by the node at `index`.
   */
  const start = (size: number, shownTo: (hosts: string[], index: number) => string[]): Promise<Gossip[]> => {
    const hosts = Array.from({ length: size }, (_, i) => `${subnet}.${i + 1}`)
    return Promise.all(
      hosts.map(async (host, index) => {
        const shown = () => shownTo(hosts, index)
        const backend = () => ({ host: shown()[randomInt(shown().length)]!, port })
        const seed = seedKind === 'a DNS name' ? `pods.test:${port}` : (await tcpProxy(backend)).address
        const options = { cluster: 'test', host, port, seeds: [seed], tuning: { roundIntervalMs: 50 } }
        const node = createGossip(options, { transport: nssocketTransport({ lookup: async () => shown() }) })
        cleanUp(() => node.stop())
        await node.start()
        return node
      }),
    )
  }

  test.each([4, 6])(
    'form a single cluster when %i of them start together',
    async (size) => {
      for (let i = 0; i < starts; i++) {
        expect(await allKnow(await start(size, (hosts) => hosts), size - 1)).toHaveLength(size)
        await closeAll()
      }
    },
    starts * 30_000,
  )

  test('start as two groups, and merge once the seed leads to both', async () => {
    let showsAll = false
    const nodes = await start(4, (hosts, index) => hosts.filter((_, i) => showsAll || i % 2 === index % 2))
    await allKnow(nodes, 1)
    showsAll = true
    expect(await allKnow(nodes, 3)).toHaveLength(4)
  }, 60_000)
})

describe('behind a single DNS name,', () => {
  const hosts = [1, 2, 3, 4, 5].map((i) => `${subnet}.${i}`)
  const keyOf = (byte: number): string[] => [Buffer.alloc(32, byte).toString('base64')]

  const pod = (host: string, encryptionKeys = keyOf(1)): Gossip => {
    const options = { cluster: 'test', host, port, seeds: [`pods.test:${port}`], encryptionKeys }
    const node = createGossip(options, { transport: nssocketTransport({ lookup: async () => hosts }) })
    cleanUp(() => node.stop())
    return node
  }

  /** Starts a node, and returns the members it knows about at the moment it becomes ready. */
  const membersAtJoin = async (node: Gossip): Promise<string[]> => {
    let members: string[] = []
    node.status$.subscribe((status) => {
      if (status === 'ready') members = [...node.members.keys()]
    })
    await Promise.all([node.start(), node.joined()])
    return members
  }

  test(
    'pods that start together all know each other on joining, and later pods know all of them',
    async () => {
      const names = hosts.slice(0, 3).map((host) => `${host}:${port}`)
      expect(await Promise.all(hosts.slice(0, 3).map((host) => membersAtJoin(pod(host))))).toEqual([
        names,
        names,
        names,
      ])
      for (let i = 0; i < 5 * starts; i++) {
        const pair = hosts.slice(3).map((host) => pod(host))
        for (const members of await Promise.all(pair.map(membersAtJoin))) expect(members.slice(0, 3)).toEqual(names)
        await Promise.all(pair.map((node) => node.leave()))
      }
    },
    starts * 30_000,
  )

  test('a pod with the wrong encryption key stays "joining" and owns nothing, even with aloneAfterMs 0', async () => {
    const old = createGossip(
      { cluster: 'test', host: hosts[0]!, port, encryptionKeys: keyOf(1) },
      { transport: nssocketTransport() },
    )
    cleanUp(() => old.stop())
    await old.start()
    const options = { cluster: 'test', host: hosts[1]!, port, seeds: [`pods.test:${port}`], encryptionKeys: keyOf(2) }
    const wrong = createGossip(
      { ...options, bootstrap: { aloneAfterMs: 0 } },
      { transport: nssocketTransport({ lookup: async () => hosts.slice(0, 2) }) },
    )
    cleanUp(() => wrong.stop())
    await Promise.all([wrong.start(), next(wrong.heartbeats$, ({ heartbeat }) => heartbeat === 5)])
    expect([wrong.status, wrong.owner('job')]).toEqual(['joining', undefined])
  })
})
