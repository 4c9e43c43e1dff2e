import { createGossip, type Gossip, type GossipOptions, nssocketTransport, type TlsCredentials } from 'grapevine-rx'
import { createMessages, type MessagesEnvironment } from 'grapevine-rx/messages'
import { BehaviorSubject, filter, firstValueFrom, map, merge, type Observable } from 'rxjs'
import { tcpConnections } from '../../src/messages/tcp.js'
import { Tls } from '../../src/network/transport/tcp/tls/tls.js'
import { makeAuthority } from '../network/security/certificates.js'

const started: Gossip[] = []
afterEach(() => Promise.all(started.splice(0).map((gossip) => gossip.stop())))

let authority: Awaited<ReturnType<typeof makeAuthority>>
beforeAll(async () => (authority = await makeAuthority()))

interface Setup extends Pick<GossipOptions, 'admit'>, Partial<MessagesEnvironment> {
  readonly tls?: TlsCredentials | Observable<TlsCredentials>
}

const start = async (name: string, { tls, admit, ...environment }: Setup = {}) => {
  const seeds = started.slice(0, 1).map(({ address }) => `127.0.0.1:${address.port}`)
  const gossip = createGossip({ cluster: 'test', name, seeds, admit }, { transport: nssocketTransport({ tls }) })
  started.push(gossip)
  return { name, ...(await createMessages(gossip, {}, environment)) }
}

type Member = Awaited<ReturnType<typeof start>>

/** Sends a message. Resolves to `delivered`, or to the reason why it was lost. */
const attempt = async (from: Member, to: Member): Promise<string> => {
  await firstValueFrom(from.peers$.pipe(filter((peers) => peers.has(to.name))))
  const delivered$ = to.of$('x').pipe(map(() => 'delivered'))
  const outcome = firstValueFrom(merge(delivered$, from.lost$.pipe(map(({ detail }) => detail))))
  from.send(to.name, 'x', null)
  return outcome
}

test('"admit" applies to messages, also on an open connection', async () => {
  let blocked = '10.0.0.1'
  const a = await start('a', { admit: ({ name, address }) => name === 'b' && address !== blocked })
  const b = await start('b')
  expect(await attempt(b, a)).toBe('delivered')
  blocked = '127.0.0.1'
  expect(await attempt(b, a)).toContain('refused by the option "admit"')
})

describe('with certificates', () => {
  test('messages travel in both directions', async () => {
    const a = await start('a', { tls: await authority.issue('a'), admit: ({ names }) => names.includes('b') })
    const b = await start('b', { tls: await authority.issue('b') })
    expect([await attempt(a, b), await attempt(b, a)]).toEqual(['delivered', 'delivered'])
  })

  test('a renewal applies to new connections, and open ones continue', async () => {
    const tls = new BehaviorSubject(await authority.issue('a'))
    const [a, b] = [await start('a', { tls }), await start('b', { tls: await authority.issue('b') })]
    const expired = await authority.issue('a', -2)
    expect(await attempt(a, b)).toBe('delivered')
    await firstValueFrom(b.peers$.pipe(filter(({ size }) => size === 1)))
    tls.next(expired)
    expect(await Promise.all([attempt(a, b), attempt(b, a)])).toEqual(['delivered', expect.stringContaining('expired')])
  })

  test.each<[string, () => Promise<TlsCredentials | undefined>, RegExp]>([
    ['no certificate', () => Promise.resolve(undefined), /closed|ECONNRESET|certificates|bytes/],
    ['an expired certificate', () => authority.issue('b', -2), /expired/],
    ['the certificate of another node', () => authority.issue('c'), /certificate is for c/],
    ['a certificate of another authority', async () => (await makeAuthority()).issue('b'), /not accepted/],
  ])('a port with %s neither sends nor receives', async (_, issue, why) => {
    const [valid, invalid] = [await authority.issue('b'), await issue()]
    const tls = invalid && new Tls({ ...invalid, ca: valid.ca })
    await tls?.open({ renewed: () => undefined, notRenewed: () => undefined })
    const a = await start('a', { tls: await authority.issue('a') })
    const b = await start('b', { tls: valid, connections: tcpConnections(tls) })
    expect(await attempt(b, a)).toMatch(why)
    expect(await attempt(a, b)).toMatch(why)
  })
})

test('a transport with an encryption of its own is not bypassed by plain messages', async () => {
  const transport = { ...nssocketTransport(), isProtected: true }
  await expect(createMessages(createGossip({ cluster: 'test' }, { transport }))).rejects.toThrow(
    'option "encryptionKeys"',
  )
})
