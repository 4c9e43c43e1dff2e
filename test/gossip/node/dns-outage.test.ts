import { BehaviorSubject } from 'rxjs'
import { createGossip, nssocketTransport, type Transport } from '../../../src/gossip/index.js'
import { message } from '../network/transport/messages.js'
import { cleanUp, closeAll, next } from '../network/transport/sockets.js'

afterEach(closeAll)

test('a node can reach a peer for the first time even while DNS lookups hang', async () => {
  const start = async (options: object, transport: Transport) => {
    const node = createGossip({ cluster: 'test', encryptionKeys: ['plain'], ...options }, { transport })
    cleanUp(() => node.stop())
    await node.start()
    return node
  }
  const hasAnswered = new BehaviorSubject(false)
  const answerOnce = async (): Promise<string[]> => {
    if (hasAnswered.value) await new Promise(() => undefined)
    hasAnswered.next(true)
    return ['127.0.0.1']
  }
  const transport = nssocketTransport({ lookup: answerOnce })
  const ofPeer = nssocketTransport()
  // Drop the node's own sends, because in a large cluster it has never contacted most of its peers.
  const node = await start({}, { ...transport, send: () => undefined })
  const peer = await start({ advertise: 'peer.test', seeds: [`127.0.0.1:${node.address.port}`] }, ofPeer)
  await next(hasAnswered, Boolean)

  transport.send(peer.address, { ...message(1), cluster: 'other' })

  expect(await next(peer.diagnostics$, ({ kind }) => kind === 'wrong-cluster')).toBeDefined()
})
