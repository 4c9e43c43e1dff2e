import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { connect } from 'node:tls'
import { BehaviorSubject, firstValueFrom, NEVER, skip } from 'rxjs'
import {
  createGossip,
  type Diagnostic,
  type Gossip,
  type GossipOptions,
  nssocketTransport,
  type TlsCredentials,
} from '../../../../src/gossip/index.js'
import { ConfigError } from '../../../../src/lib/errors.js'
import { readCertificate } from '../../../../src/gossip/network/transport/tcp/tls.js'
import { toLine } from '../../../../src/gossip/network/transport/tcp/lines.js'
import { jsonCodec, testSessions } from '../transport/json-codec.js'
import { message } from '../transport/messages.js'
import { cleanUp, closeAll, listening, next, rawClient } from '../transport/sockets.js'
import { makeAuthority } from './certificates.js'
import { withoutPauses } from '../../../support/pauses.js'

type Tls = Parameters<typeof nssocketTransport>[0]

let authority: Awaited<ReturnType<typeof makeAuthority>>
let a: TlsCredentials | undefined
let b: TlsCredentials | undefined
beforeAll(async () => {
  authority = await makeAuthority()
  ;[a, b] = await Promise.all([authority.issue('a'), authority.issue('b')])
})
afterEach(closeAll)
afterEach(() => jest.restoreAllMocks())

const node = (
  name: string,
  tls: NonNullable<Tls>['tls'],
  seed?: Gossip,
  options: Partial<GossipOptions> = {},
): Gossip => {
  const seeds = seed === undefined ? [] : [`127.0.0.1:${seed.address.port}`]
  const pace = { tuning: { roundIntervalMs: 100 } }
  const gossip = createGossip(
    { cluster: 'test', name, seeds, ...pace, ...options },
    { transport: nssocketTransport({ tls }) },
  )
  cleanUp(() => gossip.stop())
  return gossip
}

const reported = (gossip: Gossip, kind: Diagnostic['kind']): Promise<Diagnostic> =>
  next(gossip.diagnostics$, (diagnostic) => diagnostic.kind === kind)

test('nodes with certificates from the same CA form a cluster', async () => {
  const first = node('a', a)
  await first.start()
  const second = node('b', b, first)
  const met = next(first.membership$)
  await second.start()
  expect(await met).toMatchObject({ kind: 'joined', peer: 'b' })
})

test('a TLS handshake that times out on a paused process is reported as stalled, not unreachable', async () => {
  const paused = createServer({ pauseOnConnect: true }, (socket) => cleanUp(() => void socket.destroy()))
  await once(paused.listen(0, '127.0.0.1'), 'listening')
  const transport = nssocketTransport({ tls: a, connectTimeoutMs: 100 })
  cleanUp(() => void paused.close())
  cleanUp(() => transport.close())
  await transport.listen(testSessions(), { host: '127.0.0.1', port: 0 })
  transport.send({ host: '127.0.0.1', port: (paused.address() as AddressInfo).port }, message(1))
  expect(await next(transport.problems$)).toMatchObject({ kind: 'stalled' })
})

test("a failed TLS handshake is reported, but a probe from a node looking for a free port isn't", async () => {
  const transport = nssocketTransport({ tls: a })
  cleanUp(() => transport.close())
  const address = await transport.listen(testSessions(), { host: '127.0.0.1', port: 0 })
  const firstProblem = next(transport.problems$)
  await expect(listening({}, undefined, address)).rejects.toThrow('the port is in use')
  const { socket } = await rawClient(address)
  const expected = { kind: 'socket-error', address: `127.0.0.1:${socket.localPort!}` }
  socket.write('plain text\n')
  expect(await firstProblem).toMatchObject(expected)
})

test('a node whose "ca" holds only an intermediate certificate reports that the root is missing [slow]', async () => {
  const intermediate = await makeAuthority(authority)
  const first = node('a', await intermediate.issue('a'))
  await first.start()
  const second = node('b', await intermediate.issue('b'), first)
  const report = next(second.diagnostics$, ({ message }) => message.includes('failed verification'))
  await second.start()
  expect((await report).message).toContain(
    'the certificate comes from another authority, "ca" is missing the root certificate, or "cert" is missing the intermediates',
  )
})

describe('a joining node is rejected, and both sides report why, if it presents', () => {
  test.each<[string, () => Promise<TlsCredentials>, RegExp]>([
    ['an expired certificate', () => authority.issue('b', -2), /expired at .*, and the local time is 20/],
    [
      "a certificate that isn't valid yet",
      () => authority.issue('b', 2),
      /not valid before .*, and the local time is 20/,
    ],
    ['a certificate for another name', () => authority.issue('c'), /for c/],
    [
      'a certificate from another CA',
      async () => ({ ...(await (await makeAuthority()).issue('b')), ca: a!.ca }),
      /failed verification/,
    ],
  ])('%s [slow]', async (_, issue, why) => {
    const first = node('a', a)
    await first.start()
    const second = node('b', await issue(), first)
    const here = reported(first, 'not-admitted')
    const there = reported(second, 'refused-by-peer')
    await second.start()
    expect((await here).message).toMatch(why)
    expect((await there).message).toMatch(why)
    expect((await there).message).toMatch(/rejected this node: it expects a .*, but the certificate /)
    expect(first.peers.size).toBe(0)
  })
})

test('a node with certificates accepts TLS 1.3 and rejects TLS 1.2', async () => {
  const { address } = await listening({ tls: a } as object)
  const handshake = async (maxVersion: 'TLSv1.2' | 'TLSv1.3'): Promise<string | null> => {
    const socket = connect({
      ...address,
      cert: String(b!.cert),
      key: String(b!.key),
      rejectUnauthorized: false,
      maxVersion,
    })
    cleanUp(() => socket.destroy())
    await once(socket, 'secureConnect')
    return socket.getProtocol()
  }
  expect(await handshake('TLSv1.3')).toBe('TLSv1.3')
  await expect(handshake('TLSv1.2')).rejects.toThrow()
})

test('a node without certificates cannot join a node with certificates [slow]', async () => {
  const first = node('a', a)
  await first.start()
  const refused = next(withoutPauses(first.diagnostics$))
  await node('b', undefined, first).start()
  expect((await refused).message).toMatch(/TLS|certificate/)
  expect(first.peers.size).toBe(0)
})

test('a seed with an expired certificate is rejected, and both sides report why [slow]', async () => {
  const seed = node('a', await authority.issue('a', -2))
  await seed.start()
  const newcomer = node('b', b, seed)
  const reports = [seed, newcomer].map(({ diagnostics$ }) =>
    next(diagnostics$, ({ message }) => message.includes('expired at')),
  )
  await newcomer.start()
  expect(await Promise.all(reports)).toMatchObject([{ kind: 'transport' }, { kind: 'not-admitted' }])
})

test.each([
  ['its own', 0, -2],
  ["its seed's", -2, 0],
])(
  "a node doesn't bootstrap a new cluster while %s certificate is being rejected [slow]",
  async (_, seedDays, ownDays) => {
    const seed = node('a', await authority.issue('a', seedDays))
    await seed.start()
    const newcomer = node('b', await authority.issue('b', ownDays), seed, { bootstrap: { aloneAfterMs: 0 } })
    await Promise.all([firstValueFrom(newcomer.rounds$.pipe(skip(3))), newcomer.start()])
    expect(newcomer.status).toBe('joining')
    await seed.stop()
    await newcomer.joined()
  },
)

test('a message from a client without a certificate is rejected before it is decoded', async () => {
  const codec = jsonCodec()
  const decode = jest.spyOn(codec, 'decode')
  const { address, transport } = await listening({ tls: a } as object, codec)
  const socket = connect({ ...address, rejectUnauthorized: false }).on('error', () => undefined)
  cleanUp(() => socket.destroy())
  socket.write(`${toLine(codec.encode(message(1)))}\n`)
  expect((await next(transport.received$)).content).toMatchObject({ left: { kind: 'not-admitted' } })
  expect(decode).not.toHaveBeenCalled()
})

test('the warning about an unfinished handshake says that the peer may have stopped', async () => {
  const { address, transport } = await listening({ tls: a } as object)
  const { socket } = await rawClient(address)
  const handshakeRecordType = 22
  socket.end(Buffer.of(handshakeRecordType))
  expect((await next(transport.problems$)).detail).toContain('stopped')
})

test("messages on an open connection are rejected once the peer's certificate expires", async () => {
  const client = await listening({ tls: a } as object)
  const server = await listening({ tls: b } as object)
  const send = async () => {
    client.transport.send(server.address, message(1))
    return (await next(server.transport.received$)).content
  }
  expect(await send()).toHaveProperty('right')
  jest.spyOn(Date, 'now').mockReturnValue(Date.now() + 2 * 86_400_000)
  expect(await send()).toMatchObject({ left: { kind: 'not-admitted' } })
})

test('renewing a certificate at runtime takes effect without any node being declared failed', async () => {
  const credentials = new BehaviorSubject(a!)
  const first = node('a', credentials)
  await first.start()
  const second = node('b', b, first)
  const met = next(first.membership$)
  await second.start()
  await met
  const failures: unknown[] = []
  for (const gossip of [first, second]) gossip.failures$.subscribe((failure) => failures.push(failure))
  const unusable = reported(first, 'transport')
  credentials.next({ ...a!, key: b!.key })
  expect((await unusable).message).toContain('"key" does not match "cert"')
  credentials.next(await authority.issue('a'))
  const arrived = next(second.updates$)
  first.set('load', 1)
  await arrived
  // To prove that the new certificate is in use, switch to one for another name, which the peer rejects.
  const refused = reported(second, 'not-admitted')
  credentials.next(await authority.issue('somebody-else'))
  expect((await refused).message).toContain('its name is a, but its certificate is for somebody-else')
  expect(failures).toEqual([])
})

test.each<[string, () => object, string]>([
  ['a certificate without its private key', () => ({ ca: a!.ca, cert: a!.cert }), 'needs "key"'],
  ["another certificate's private key", () => ({ ...a!, key: b!.key }), 'does not match "cert"'],
  [
    'a file name passed as "ca"',
    () => ({ ...a!, ca: 'ca.pem' }),
    `"ca" is not a PEM certificate; pass the file's contents`,
  ],
  ['a "cert" that is not PEM', () => ({ ...a!, cert: 'a.pem' }), '"cert" is not a PEM certificate'],
])('nssocketTransport throws a ConfigError for %s', (_, credentials, message) => {
  expect(() => nssocketTransport({ tls: credentials() as TlsCredentials })).toThrow(ConfigError)
  expect(() => nssocketTransport({ tls: credentials() as TlsCredentials })).toThrow(message)
})

test('stop() rejects a start() that is still waiting for the "tls" stream to emit', async () => {
  const waiting = node('a', NEVER)
  const started = waiting.start().catch((cause: unknown) => cause)
  await waiting.stop()
  expect(await started).toBeInstanceOf(Error)
})

test('readCertificate treats a quoted name that contains a comma as one name', () => {
  const certificate = {
    subjectAltName: 'DNS:a, DNS:"b, DNS:c", IP Address:10.0.0.1',
    validFrom: '2000',
    validTo: '2200',
  }
  const socket = { authorized: true, getPeerX509Certificate: () => certificate } as never
  expect(readCertificate(socket)).toEqual({
    names: ['a', 'b, DNS:c', '10.0.0.1'],
    fault: undefined,
  })
})
