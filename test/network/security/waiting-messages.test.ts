// A message may wait seconds for a name lookup or a connection. It must leave under the key of that later moment.
import { generateKey, readKey } from '../../../src/network/security/key.js'
import { Keyring } from '../../../src/network/security/keyring.js'
import { SealingCodec } from '../../../src/network/security/sealing-codec.js'
import { nssocketTransport } from '../../../src/network/transport/tcp/transport.js'
import { udpTransport } from '../../../src/network/transport/udp/transport.js'
import { jsonCodec } from '../../../src/network/wire/codec.js'
import { message } from '../transport/messages.js'
import { cleanUp, closeAll, next } from '../transport/sockets.js'

afterEach(closeAll)

const host = '127.0.0.1'
const json = jsonCodec(60_000)

test.each([
  ['TCP', nssocketTransport],
  ['UDP', udpTransport],
])('over %s, a message that waits for a lookup is encrypted if the node gets a key meanwhile', async (_, make) => {
  const keyring = new Keyring(['plain'])
  const listening = async () => {
    const transport = make({ lookup: () => Promise.resolve([host]) })
    cleanUp(() => transport.close())
    const { port } = await transport.listen(new SealingCodec(json, keyring, Date.now), { host, port: 0 })
    return { transport, port }
  }
  const [sender, receiver] = [await listening(), await listening()]
  sender.transport.send({ host: 'peer.test', port: receiver.port }, message(1))
  keyring.keys = [readKey(generateKey())!]
  expect((await next(receiver.transport.received$)).content).toHaveProperty('left.misaddressed.digest.exchange', 1)
})
