import { createGossip } from '../../../src/gossip/node/gossip.js'
import type { Transport } from '../../../src/gossip/network/transport/transport.js'
import { nssocketTransport } from '../../../src/gossip/network/transport/tcp/transport.js'
import { next } from '../network/transport/sockets.js'

/** A headless service on real sockets. Its name can resolve to any of the nodes, including the one doing the lookup. */
const service = { host: 'gossip.test', hosts: ['127.0.0.10', '127.0.0.11', '127.0.0.12'] }
const lookup = async (): Promise<readonly string[]> => service.hosts

const transportOf = (random: () => number): Transport => nssocketTransport({ lookup, random })

const pace = { tuning: { roundIntervalMs: 50, heartbeatIntervalMs: 50 } }

/** Returns a fake `random` that picks addresses in the worst order: the node's own first, then the next node's. */
const itselfFirst = (index: number): (() => number) => {
  let draws = 0
  return () => ((index + Math.max(0, draws++ - 1)) % 3) / 3
}

test('nodes behind a headless service connect even if DNS returns their own address first [needs 127.0.0.2]', async () => {
  const scout = createGossip({ cluster: 'test', host: service.hosts[0]! }, { transport: transportOf(itselfFirst(0)) })
  await scout.start()
  const { port } = scout.address
  await scout.stop()
  const nodes = service.hosts.map((host, index) =>
    createGossip(
      { ...pace, cluster: 'test', host, port, seeds: [`${service.host}:${port}`] },
      { transport: transportOf(itselfFirst(index)) },
    ),
  )
  const started = nodes.map((node) => node.start())
  await Promise.all(nodes.map(({ peers$ }) => next(peers$, ({ size }) => size === 2)))
  await Promise.all([...started, ...nodes.map((node) => node.stop())])
})
