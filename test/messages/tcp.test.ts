import { firstValueFrom, Subject } from 'rxjs'
import { tcpConnections } from '../../src/messages/tcp.js'
import { Tls } from '../../src/network/transport/tcp/tls/tls.js'
import { makeAuthority } from '../network/security/certificates.js'

const ignore = (): void => undefined

test.each(['TCP', 'TLS'])(
  'a sender resets its %s connection, so its kernel retransmits nothing stale',
  async (kind) => {
    const tls = kind === 'TLS' ? new Tls(await (await makeAuthority()).issue('a')) : undefined
    await tls?.open({ renewed: ignore, notRenewed: ignore })
    const { listen, connect } = tcpConnections(tls)
    const host = '127.0.0.1'
    const closed = new Subject<string>()
    const { port, close } = await listen({ host, port: 0 }, ({ write }) => ({
      received: write,
      closed: (detail) => closed.next(detail),
    }))
    const connected = (): void => connection.write(Buffer.from('echo'))
    const connection = connect('a', { host, port }, { connected, received: () => connection.close(), closed: ignore })
    expect(await firstValueFrom(closed)).toContain('ECONNRESET')
    await close()
  },
)
