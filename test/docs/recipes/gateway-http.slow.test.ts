// Runs the gateway recipe with real nodes and HTTP servers on the loopback interface.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { createGossip, type Gossip } from 'grapevine-rx'
import * as sharedMap from 'grapevine-rx/shared-map'
import { memoryStore } from 'grapevine-rx/testing'
import * as rxjs from 'rxjs'
import { cleanUp, closeAll } from '../../gossip/network/transport/sockets.js'
import { until } from '../../support/polling.js'
import { load } from '../load.js'
import type { GatewayRecipe } from './gateway-recipe.js'
import { recipe } from './replicas.js'

jest.setTimeout(60_000)
afterEach(closeAll)

const createNode = (roles: string[], seed?: Gossip): Gossip => {
  const seeds = seed ? [`127.0.0.1:${seed.address.port}`] : []
  const gossip = createGossip({ cluster: 'shop', host: '127.0.0.1', port: 0, roles, seeds })
  gossip.diagnostics$.subscribe() // keeps warnings about stopped peers from being printed
  cleanUp(() => gossip.stop())
  return gossip
}

const start = async () => {
  const warn = jest.fn()
  const code = ['backend.mts', 'gateway.mts', 'fetch-order.mts'].map(recipe).join('\n')
  const imports = { 'grapevine-rx/shared-map': sharedMap, rxjs }
  const startMs = Date.now()
  // Stopping the recipe's clock keeps a breaker open, however slow the machine is.
  const globals = { console: { warn }, Date: { now: () => startMs } }
  const { advertise, createGateway, fetchOrder } = load(code, imports, globals) as GatewayRecipe
  const gossip = createNode([])
  const gateway = createGateway(gossip, memoryStore())
  await gossip.start()

  const startBackend = async (name: string) => {
    const server = createServer((_, response) => {
      backend.requests++
      response.writeHead(backend.status).end(name)
    })
    const close = () => server.close().closeAllConnections()
    const backend = { node: createNode(['backend'], gossip), close, status: 200, requests: 0 }
    cleanUp(close)
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    advertise(backend.node, () => Promise.resolve({ url, version: '1', load: 0 }))
    await backend.node.start()
    return backend
  }
  /** Fetches 60 orders, and returns the distinct responses. Rejects if any request fails. */
  const responses = async () => {
    const seen = new Set<string>()
    for (let id = 0; id < 60; id++) {
      const { status, body } = await fetchOrder(gateway, id)
      seen.add(`${body} ${status}`)
    }
    return [...seen].sort()
  }

  const [ada, bob] = await Promise.all([startBackend('ada'), startBackend('bob')])
  await gossip.ready()
  const ready$ = gossip.values$('backend', { includeStarting: false, includeDraining: false })
  await rxjs.firstValueFrom(ready$.pipe(rxjs.filter(({ size }) => size === 2)))
  return { gateway, ada, bob, responses, warn }
}

test('gateway recipe: requests reach both backends, and all succeed right after one goes down', async () => {
  const { ada, responses } = await start()
  expect(await responses()).toEqual(['ada 200', 'bob 200'])
  ada.close()
  expect(await responses()).toEqual(['bob 200'])
})

test('gateway recipe: a 404 is passed on, while a 500 is retried and opens the breaker the fifth time', async () => {
  const { ada, responses } = await start()
  ada.status = 404
  expect(await responses()).toEqual(['ada 404', 'bob 200'])
  ada.status = 500
  ada.requests = 0
  expect([await responses(), ada.requests]).toEqual([['bob 200'], 5])
})

test('gateway recipe: HTTP requests still reach both backends when gossip reaches neither', async () => {
  const { gateway, ada, bob, responses, warn } = await start()
  await Promise.all([ada.node.stop(), bob.node.stop()])
  await until(() => gateway.isCutOff())
  expect(await responses()).toEqual(['ada 200', 'bob 200'])
  expect(warn.mock.calls).toEqual([[expect.stringContaining('cut off')]])
})
