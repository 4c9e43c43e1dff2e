import { NEVER, Observable } from 'rxjs'
import { BindError, nssocketTransport, type TlsCredentials } from '../../../../src/gossip/index.js'
import { jsonCodec, testSessions } from './json-codec.js'
import { message } from './messages.js'
import { closeAll, listening, next } from './sockets.js'

afterEach(closeAll)

const fail = (): never => {
  throw new Error('a bug of the application')
}
const lookup = async (): Promise<string[]> => ['127.0.0.1', '::ffff:127.0.0.1']

describe('the transport', () => {
  test.each([
    ['lookup', { lookup: fail }, jsonCodec()],
    ['random', { lookup, random: fail }, jsonCodec()],
    ['encode', { lookup }, { ...jsonCodec(), encode: fail }],
  ])('reports a problem if %s throws, and still closes promptly', async (_name, options, codec) => {
    const { transport, address } = await listening(options, codec)
    transport.send({ host: 'peer.test', port: address.port }, message(1))
    expect((await next(transport.problems$)).detail).toContain('a bug of the application')
    await transport.close(1_000_000)
  })
})

test.each([
  ['never emits', NEVER],
  ['throws in its teardown', new Observable<TlsCredentials>(() => fail)],
])('rejects a pending listen() on close() if the "tls" stream %s', async (_, tls) => {
  const transport = nssocketTransport({ tls })
  const rejected = expect(transport.listen(testSessions(), { host: '127.0.0.1', port: 0 })).rejects.toThrow(BindError)
  await transport.close()
  await rejected
})
