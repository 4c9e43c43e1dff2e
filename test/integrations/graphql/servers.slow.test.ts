// Uses real graphql-ws servers and clients. Faults are injected into a simulated cluster behind them, so the tests
// don't have to wait in real time.
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { createGossip, type Gossip } from 'grapevine-rx'
import { createPubSub, type PubSubOptions } from 'grapevine-rx/graphql'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { buildSchema } from 'graphql'
import { createClient } from 'graphql-ws'
import { useServer } from 'graphql-ws/use/ws'
import { WebSocket, WebSocketServer } from 'ws'
import { until } from '../../support/polling.js'

const schema = buildSchema(`
  type Query { unused: Int }
  type Mutation { post(text: String!): Boolean }
  type Subscription { posted: String! }
`)

const cleanups: (() => unknown)[] = []
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup()
})

/**
 * Starts a GraphQL server on the node and subscribes a client to it. `seen` collects the client's events and errors.
 */
const serve = async (gossip: Gossip, options?: PubSubOptions) => {
  const pubsub = createPubSub<{ posted: { posted: string } }>(gossip, options)
  const subscribe = jest.spyOn(pubsub, 'asyncIterableIterator')
  const roots = {
    mutation: { post: ({ text }: { text: string }) => pubsub.publish('posted', { posted: text }) },
    subscription: { posted: () => pubsub.asyncIterableIterator('posted') },
  }
  const sockets = new WebSocketServer({ host: '127.0.0.1', port: 0 })
  const server = useServer({ schema, roots }, sockets)
  await once(sockets, 'listening')
  const url = `ws://127.0.0.1:${(sockets.address() as AddressInfo).port}`
  const client = createClient({ url, webSocketImpl: WebSocket, lazy: false })
  cleanups.push(server.dispose, client.dispose)

  const seen: unknown[] = []
  const listen = async (): Promise<void> => {
    subscribe.mockClear()
    client.subscribe(
      { query: 'subscription { posted }' },
      {
        next: ({ data, errors }) => seen.push(errors ?? data?.posted),
        error: (error) => seen.push(error),
        complete: () => undefined,
      },
    )
    await until(() => subscribe.mock.calls.length > 0)
  }
  await listen()
  const post = (text: string) => client.iterate({ query: `mutation { post(text: "${text}") }` }).next()
  return { pubsub, seen, listen, post }
}

test('a mutation on one server reaches subscribers on both servers over real connections', async () => {
  const first = createGossip({ cluster: 'graphql', name: 'a' })
  await first.start()
  const second = createGossip({ cluster: 'graphql', name: 'b', seeds: [`127.0.0.1:${first.address.port}`] })
  cleanups.push(() => Promise.all([first.stop(), second.stop()]))
  await second.start()
  const a = await serve(first)
  const b = await serve(second)
  await Promise.all([a.pubsub.ready(), b.pubsub.ready()])
  await a.post('hello')
  await until(() => b.seen.length === 1)
  await b.post('again')
  await until(() => a.seen.length === 2 && b.seen.length === 2)
  expect([a.seen, b.seen]).toEqual(Array(2).fill(['hello', 'again']))
})

describe('during a rolling deploy', () => {
  /**
   * Simulates a deploy, with a post at each stage. Server a leaves and is replaced, then `fault` takes server b away.
   */
  const deploy = async (fault: (cluster: SimulatedCluster) => void) => {
    const cluster = new SimulatedCluster({ link: { latencyMs: 5 } })
    const start = async (name: string) => {
      const server = await serve(cluster.start(name, { seeds: cluster.names }))
      cluster.advanceBy(5000)
      return server
    }
    const reader = await start('reader')
    const a = await start('a')
    const b = await start('b')
    const c = await start('c')
    await a.post('1')
    cluster.leave('a')
    await cluster.advanceByAsync(2000)
    const d = await start('d')
    await b.post('2')
    fault(cluster)
    await cluster.advanceByAsync(1000)
    await c.post('3')
    await cluster.advanceByAsync(60_000)
    return { cluster, reader, d }
  }

  test('a client receives each event once and no error, even if a link is cut', async () => {
    const { cluster, reader, d } = await deploy((cluster) => {
      cluster.network.cut('reader', 'b')
      cluster.leave('b')
    })
    await d.post('4')
    cluster.advanceBy(1000)
    await until(() => reader.seen.length >= 4)
    expect(reader.seen.toSorted()).toEqual(['1', '2', '3', '4'])
  })

  test('a client gets an error when a crash loses an event, and can resubscribe', async () => {
    const { cluster, reader, d } = await deploy((cluster) => {
      cluster.network.partition(['b'], ['reader', 'c', 'd'])
      cluster.crash('b')
    })
    await until(() => reader.seen.length >= 3)
    await reader.listen()
    await d.post('4')
    cluster.advanceBy(1000)
    await until(() => reader.seen.length >= 4)
    const message = 'this subscription may have missed events; resubscribe and reload your data'
    expect(reader.seen).toEqual([
      '1',
      '3',
      [expect.objectContaining({ message, extensions: { code: 'MISSED_EVENTS' } })],
      '4',
    ])
  })
})
