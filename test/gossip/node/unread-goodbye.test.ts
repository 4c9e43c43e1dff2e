import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { noop } from 'rxjs'
import { createGossip, type GossipOptions } from '../../../src/gossip/index.js'
import { reservePorts } from '../../support/ports.js'
import { closeAll, cleanUp, next } from '../network/transport/sockets.js'

afterEach(closeAll)

/** Forwards connections to a local port until `cut` is called. From then on, nothing gets through, not even a close. */
const openLink = async (toPort: number) => {
  const sockets: Socket[] = []
  let isCut = false
  const server = createServer({ allowHalfOpen: true }, (near) => {
    sockets.push(near.on('error', noop))
    if (isCut) return
    const far = connect({ host: '127.0.0.1', port: toPort, allowHalfOpen: true }).on('error', () => near.destroy())
    sockets.push(far)
    near.pipe(far).pipe(near)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  cleanUp(async () => {
    for (const socket of sockets) socket.destroy()
    await once(server.close(), 'close')
  })
  const cut = (): void => {
    isCut = true
    for (const socket of sockets) socket.unpipe()
  }
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, cut }
}

const start = async (options: Omit<GossipOptions, 'cluster'>) => {
  const node = createGossip({ cluster: 'test', port: 0, ...options })
  cleanUp(() => node.stop())
  const unconfirmed: unknown[] = []
  node.diagnostics$.subscribe(({ kind, count }) => kind === 'unconfirmed-writes' && unconfirmed.push(count))
  await node.start()
  await node.ready()
  return { node, unconfirmed }
}

const startWriter = async (seed: string) => {
  const writer = await start({ name: 'writer', seeds: [seed] })
  await next(writer.node.peers$, ({ size }) => size > 0)
  return writer
}

const twoNodesOverLink = async () => {
  const port = await reservePorts()
  const link = await openLink(port)
  const reader = await start({ name: 'reader', port, advertise: link.address, seeds: [] })
  return { link, reader: reader.node, ...(await startWriter(link.address)) }
}

describe('a node that leaves with one unacknowledged write', () => {
  test('reports nothing if its peer reads the goodbye', async () => {
    const { reader, node, unconfirmed } = await twoNodesOverLink()
    node.set('last', true)
    await node.leave()
    expect([reader.value('writer', 'last'), unconfirmed]).toEqual([true, []])
  })

  test('reports the write if it has only just been cut off [slow]', async () => {
    const { link, reader, node, unconfirmed } = await twoNodesOverLink()
    link.cut()
    node.set('last', true)
    await node.leave()
    expect([reader.value('writer', 'last'), unconfirmed]).toEqual([undefined, [1]])
  })

  test('reports nothing if one peer is cut off, but another reads the goodbye [slow]', async () => {
    const { link, node, unconfirmed } = await twoNodesOverLink()
    await start({ name: 'other', seeds: [`127.0.0.1:${node.address.port}`] })
    await next(node.peers$, ({ size }) => size === 2)
    link.cut()
    node.set('last', true)
    await node.leave()
    expect(unconfirmed).toEqual([])
  })

  test.each(['stop', 'leave'] as const)('reports nothing if its only peer calls %s() at the same time', async (end) => {
    const reader = await start({ name: 'reader', seeds: [] })
    const { node, unconfirmed } = await startWriter(`127.0.0.1:${reader.node.address.port}`)
    node.set('last', true)
    await Promise.all([reader.node[end](), node.leave()])
    expect(unconfirmed).toEqual([])
  })
})
