import { once } from 'node:events'
import { connect } from 'node:net'
import { pipeline } from 'node:stream'
import { setTimeout as delay } from 'node:timers/promises'
import { connect as connectTls } from 'node:tls'
import { BehaviorSubject, filter, noop, ReplaySubject, Subject } from 'rxjs'
import { hostFor } from '../../../../src/gossip/node/contract/host.js'
import {
  type Address,
  BindError,
  createGossip,
  type Diagnostic,
  type GossipOptions,
  nssocketTransport,
  type TlsCredentials,
  type Transport,
} from '../../../../src/gossip/index.js'
import type { Channel, ChannelEvents, Channels } from '../../../../src/gossip/network/channels/channel.js'
import { generateKey } from '../../../../src/gossip/network/security/keyring.js'
import { RecordLayer } from '../../../../src/gossip/network/security/records.js'
import { binaryFrame } from '../../../../src/gossip/network/transport/tcp/frame.js'
import { Tls } from '../../../../src/gossip/network/transport/tcp/tls.js'
import { SimulatedNetwork } from '../../../../src/tools/testing/simulated-network.js'
import { withoutPauses } from '../../../support/pauses.js'
import { reservePorts } from '../../../support/ports.js'
import { makeAuthority } from '../security/certificates.js'
import { cleanUp, closeAll, next, rawClient, rawServer } from '../transport/sockets.js'

afterEach(closeAll)

const encryptionKeys = [generateKey()]
const maxFrameBytes = 1_000_000

let authority: Awaited<ReturnType<typeof makeAuthority>>
beforeAll(async () => {
  authority = await makeAuthority()
})
const certified = async (name: string): Promise<Transport> => nssocketTransport({ tls: await authority.issue(name) })

/** Starts a node that echoes every frame, but throws if the frame is the text `invalid`. */
const start = async (name: string, options: Partial<GossipOptions> = {}, transport?: Transport) => {
  const gossip = createGossip({ cluster: 'test', name, ...options }, { transport })
  const diagnostics = new ReplaySubject<Diagnostic>(100)
  const closings = new ReplaySubject<string>(100)
  const accepted: string[] = []
  withoutPauses(gossip.diagnostics$).subscribe(diagnostics)
  cleanUp(() => gossip.stop())
  await gossip.start()
  const accept = (channel: Channel): ChannelEvents => {
    accepted.push(channel.peer)
    const received = (frame: Buffer): void => {
      if (String(frame) === 'invalid') throw new Error('a secret is invalid')
      channel.write(frame)
    }
    return { received, drained: () => undefined, closed: (detail) => closings.next(detail) }
  }
  const open = async (service: string): Promise<Channels> => {
    const channels = hostFor(gossip).openChannels({ service, maxFrameBytes, accept })
    cleanUp(channels.close)
    await channels.listening
    return channels
  }
  const channels = await open('echo')
  const reported = async (kind: Diagnostic['kind']): Promise<string> =>
    (await next(diagnostics, (one) => one.kind === kind)).message
  return { name, address: gossip.address, gossip, channels, open, accepted, closings, diagnostics, reported }
}

/**
 * Opens a channel. `outcome` is either `opened` or the reason it closed. `ask` sends a frame and resolves to the echo,
 * or to the reason the channel closed.
 */
const dial = async (from: Awaited<ReturnType<typeof start>>, to: { name: string; address: Address }) => {
  const events = new Subject<string>()
  const drains = new Subject<true>()
  const channel = from.channels.connect(to.name, to.address, {
    opened: () => events.next('opened'),
    received: (frame) => events.next(String(frame)),
    drained: () => drains.next(true),
    closed: (detail) => events.next(`closed: ${detail}`),
  })
  const ask = (text: string): Promise<string> => {
    channel.write(Buffer.from(text))
    return next(events)
  }
  return { outcome: await next(events), channel, ask, events, drains }
}

/** Starts a proxy to `target` that records everything diallers send. */
const proxyTo = async (target: Address) => {
  const { server, address } = await rawServer()
  const chunks: Buffer[] = []
  server.on('connection', (socket) => {
    socket.on('data', (chunk: Buffer) => chunks.push(chunk))
    pipeline(socket, connect(target), socket, () => undefined)
  })
  return { address, recording: () => Buffer.concat(chunks) }
}

/** Creates a custom transport. It has no TCP port, so channels have to open their own. */
const custom = (): Transport => wrapped(new SimulatedNetwork().transport())

const wrapped = ({ listen, send, close, received$, problems$ }: Transport): Transport => ({
  listen,
  send,
  close,
  received$,
  problems$,
})

describe.each<[string, (name: string) => Transport | Promise<Transport>]>([
  ['TCP', () => nssocketTransport()],
  ['TLS', certified],
  ['a custom transport', custom],
  ['a wrapped TCP transport', () => wrapped(nssocketTransport())],
])('when gossip runs over %s, a channel', (_, transportOf) => {
  const open = async () => {
    const port = await reservePorts()
    const a = await start('a', { port, encryptionKeys }, await transportOf('a'))
    const b = await start('b', { port: port + 1, encryptionKeys }, await transportOf('b'))
    return { a, b, ...(await dial(a, b)) }
  }

  test('carries a maximum-size frame both ways, and closes with a diagnostic on a larger one', async () => {
    const { a, b, ask } = await open()
    expect(await ask('x'.repeat(maxFrameBytes))).toHaveLength(maxFrameBytes)
    expect(b.accepted).toEqual(['a'])
    expect(a.gossip.traffic.sent.bytes).toBeGreaterThan(maxFrameBytes)
    expect(await ask('x'.repeat(maxFrameBytes + 1))).toMatch(/^closed/)
    expect(await b.reported('transport')).toContain('oversized')
  })

  test("resets the connection on destroy(), so the kernel doesn't retransmit stale data", async () => {
    const { b, channel } = await open()
    channel.destroy()
    expect(await next(b.closings)).toContain('ECONNRESET')
  })
})

test('a channel\'s write returns false when its buffers are full, and "drained" fires once there\'s room', async () => {
  const { channel, drains } = await dial(await start('a'), await start('b'))
  while (channel.write(Buffer.alloc(10_000)));
  await next(drains)
  expect(channel.write(Buffer.alloc(1))).toBe(true)
})

test("an error in the receiver closes only that channel, and its message isn't sent to the peer", async () => {
  const a = await start('a')
  const b = await start('b')
  const first = await dial(a, b)
  const second = await dial(a, b)
  expect(await first.ask('invalid')).toMatch(/refused the connection: a frame is invalid/)
  expect(await b.reported('refused-message')).toContain('a secret is invalid')
  expect(await second.ask('hello')).toBe('hello')
})

test('a channel that is closing with an error rejects writes from a diagnostics$ subscriber', async () => {
  const a = await start('a')
  const { channel } = await dial(a, await start('b'))
  const written: boolean[] = []
  a.gossip.diagnostics$.subscribe(({ kind }) => kind === 'refused-message' && written.push(channel.write(Buffer.of(1))))
  channel.end('a fault')
  expect(written).toEqual([false])
})

test.each<[string, Partial<GossipOptions>, Diagnostic['kind'], string]>([
  ['no key', {}, 'other-key', 'the sender uses no key'],
  ['a different key', { encryptionKeys: [generateKey()] }, 'other-key', 'the sender uses the key'],
  ['a different cluster name', { encryptionKeys, cluster: 'other' }, 'refused-message', 'different clusters'],
  ['a name that "admit" rejects', { encryptionKeys, name: 'mallory' }, 'not-admitted', '"admit"'],
])('a dialler with %s is rejected, and both nodes report why', async (_, options, kind, why) => {
  const a = await start('a', options)
  const b = await start('b', { encryptionKeys, admit: ({ name }) => name === 'a' })
  expect((await dial(a, b)).outcome).toContain(why)
  expect(await b.reported(kind)).toContain(why)
  expect(await a.reported('transport')).toContain(why)
  expect(b.accepted).toEqual([])
})

test('"admit" receives the dialler\'s address, and can close a channel that\'s already open', async () => {
  let blocked = '10.0.0.1'
  const { ask } = await dial(await start('a'), await start('b', { admit: ({ address }) => address !== blocked }))
  expect(await ask('hello')).toBe('hello')
  blocked = '127.0.0.1'
  expect(await ask('hello')).toContain('rejected by the "admit" option')
})

test("a node's services share its port, but open and close independently", async () => {
  const a = await start('a')
  const b = await start('b')
  const other = { ...a, channels: await a.open('other') }
  await expect(a.open('other')).rejects.toThrow('has already opened "other"')
  expect((await dial(other, b)).outcome).toBe('closed: b has not opened "other"')
  const atB = await b.open('other')
  const first = await dial(a, b)
  const second = await dial(other, b)
  expect(await second.ask('hello')).toBe('hello')
  atB.close()
  expect(await next(second.events)).toMatch(/^closed/)
  expect(await first.ask('hello')).toBe('hello')
})

test('a node rejects a channel meant for the previous owner of its address', async () => {
  const a = await start('a')
  const c = await start('c')
  expect((await dial(a, { name: 'b', address: c.address })).outcome).toBe('closed: that address now belongs to c')
  expect(c.accepted).toEqual([])
})

test.each([
  [[1, 2], ['a']],
  [[2, 3], []],
])(
  'if a hello offers versions %j and has an unknown property, the node accepts channels from %j',
  async (versions, accepted) => {
    const b = await start('b')
    const { socket, closed } = await rawClient(b.address)
    const hello = JSON.stringify({ cluster: 'test', from: 'a', to: 'b', service: 'echo', versions, later: true })
    socket.write(binaryFrame([Buffer.alloc(17)]))
    socket.end(binaryFrame([Buffer.of(1), Buffer.from(hello)]))
    await closed
    expect(b.accepted).toEqual(accepted)
  },
)

test.each([
  ['contains a line break', 'a\nb'],
  ['is too long', 'a'.repeat(766)],
])("a hello is rejected if the sender's name %s", async (_, from) => {
  const b = await start('b')
  const { socket, closed } = await rawClient(b.address)
  const hello = JSON.stringify({ cluster: 'test', from, to: 'b', service: 'echo', versions: [1, 1] })
  socket.write(binaryFrame([Buffer.alloc(17)]))
  socket.end(binaryFrame([Buffer.of(1), Buffer.from(hello)]))
  await closed
  expect(b.accepted).toEqual([])
  expect(await b.reported('refused-message')).toContain('the hello is malformed')
})

test('a node rejects an oversized frame sent before the hello', async () => {
  const b = await start('b', { encryptionKeys })
  const { socket } = await rawClient(b.address)
  await once(
    socket.end(Buffer.concat([binaryFrame([Buffer.alloc(17)]), binaryFrame([Buffer.alloc(20_000)])])),
    'finish',
  )
  expect(await b.reported('transport')).toContain('a frame longer than 16384 bytes')
})

test('a replayed connection is rejected by the original receiver, a restarted one and a different node', async () => {
  const b = await start('b', { encryptionKeys })
  const { address, recording } = await proxyTo(b.address)
  const { ask } = await dial(await start('a', { encryptionKeys }), { name: 'b', address })
  expect(await ask('hello')).toBe('hello')
  b.accepted.length = 0
  for (const target of [b, await start('b', { encryptionKeys }), await start('c', { encryptionKeys })]) {
    const { socket, heard } = await rawClient(target.address)
    socket.end(recording())
    expect(await heard).toContain('modified, replayed or dropped')
    expect(target.accepted).toEqual([])
  }
})

test('a channel stays open while nodes enable encryption and rotate keys, and sends no plaintext once encrypted', async () => {
  const first = generateKey()
  const second = generateKey()
  const keys = new BehaviorSubject(['plain', first])
  const { address, recording } = await proxyTo((await start('b', { encryptionKeys: keys })).address)
  const { ask } = await dial(await start('a', { encryptionKeys: keys }), { name: 'b', address })
  expect(await ask('public')).toBe('public')
  for (const step of [[first, 'plain'], [first, second], [second, first], [second]]) {
    keys.next(step)
    expect(await ask('secret')).toBe('secret')
  }
  expect([recording().includes('public'), recording().includes('secret')]).toEqual([true, false])
})

test.each<[string, () => Promise<TlsCredentials>, RegExp]>([
  ['an expired certificate', () => authority.issue('b', -2), /expired/],
  ["another node's certificate", () => authority.issue('c'), /certificate is for c/],
  ['a certificate from another CA', async () => (await makeAuthority()).issue('b'), /failed verification/],
])('switching to %s closes the open channel and blocks new ones both ways [slow]', async (_, issue, why) => {
  const tls = new BehaviorSubject(await authority.issue('b'))
  const a = await start('a', {}, await certified('a'))
  const b = await start('b', {}, nssocketTransport({ tls }))
  const { outcome, events } = await dial(a, b)
  expect(outcome).toBe('opened')
  tls.next({ ...(await issue()), ca: tls.value.ca })
  expect(await next(events)).toMatch(/^closed/)
  expect((await dial(a, b)).outcome).toMatch(why)
  expect((await dial(b, a)).outcome).toMatch(why)
})

test('a hello from a client without a certificate is rejected before it is parsed', async () => {
  const b = await start('b', {}, await certified('b'))
  const socket = connectTls({ ...b.address, rejectUnauthorized: false }).on('error', noop)
  cleanUp(() => socket.destroy())
  const records = new RecordLayer(undefined, 'channel', true)
  socket.write(binaryFrame([records.saltRecord]))
  socket.write(binaryFrame(records.wrap(Buffer.from('not a hello'))))
  expect(await next(b.diagnostics)).toMatchObject({ kind: 'not-admitted' })
})

test("a node with certificates rejects a channel that doesn't use TLS", async () => {
  const b = await start('b', {}, await certified('b'))
  expect((await dial(await start('a'), b)).outcome).toMatch(/^closed/)
  expect(await b.reported('transport')).toContain('(does that node use certificates from the same authority?)')
})

test('if only the transport encrypts traffic and channels would bypass it, opening them requires encryptionKeys', async () => {
  await expect(start('a', {}, { ...nssocketTransport(), isProtected: true })).rejects.toThrow('pass "encryptionKeys"')
})

test.each<[string, () => Transport, number]>([
  ['once with a custom transport', custom, 1],
  ['zero times with a wrapped TCP transport', () => wrapped(nssocketTransport()), 0],
])('a node with two services reports "extra-port" %s', async (_, transportOf, count) => {
  const port = await reservePorts()
  const { open, diagnostics } = await start('a', { port }, transportOf())
  await open('second')
  const messages: string[] = []
  diagnostics.pipe(filter(({ kind }) => kind === 'extra-port')).subscribe(({ message }) => messages.push(message))
  expect(messages).toEqual(Array(count).fill(expect.stringContaining(`TCP port 127.0.0.1:${port}`)))
})

test('with a custom transport, a busy TCP port causes a BindError that explains why the port is needed', async () => {
  const port = await reservePorts()
  await rawServer({ host: '127.0.0.1', port })
  const started = start('a', { port }, custom())
  await expect(started).rejects.toThrow(BindError)
  await expect(started).rejects.toThrow(/messaging needs a TCP port.*in use/)
})

test('a peer whose TLS handshake takes 2.5 s is reached directly, without searching for a relay [slow]', async () => {
  const a = await start('a', {}, await certified('a'))
  const b = await start('b', { seeds: [`127.0.0.1:${a.address.port}`] }, await certified('b'))
  await next(a.gossip.peers$, (peers) => peers.has('b'))
  const { server, address } = await rawServer()
  server.on('connection', (socket) => {
    socket.pause()
    setTimeout(() => pipeline(socket, connect(b.address), socket, noop), 2500)
  })
  const listed: unknown[] = []
  b.gossip.namespace('relay').updates$.subscribe(({ key }) => listed.push(key))
  const { outcome, channel } = await dial(a, { name: 'b', address })
  expect({ outcome, channel, listed }).toMatchObject({ outcome: 'opened', channel: { way: 'direct' }, listed: [] })
})

describe("when two members can't dial each other [needs 127.0.0.2]", () => {
  afterEach(() => jest.restoreAllMocks())

  /**
   * Starts `a`, `b` and the relay `c`. The hosts that `a` and `b` advertise resolve to an address where nothing is
   * listening.
   */
  const startCut = async (hasCertificates: boolean) => {
    const port = await reservePorts()
    const join = async (name: string, i: number) => {
      const lookup = () => Promise.resolve([name === 'c' ? '127.0.0.1' : '127.0.0.2'])
      const transport = nssocketTransport({ lookup, ...(hasCertificates && { tls: await authority.issue(name) }) })
      const place = { host: '127.0.0.1', port: port + i, seeds: [`127.0.0.1:${port}`] }
      const advertised = name === 'c' ? {} : { advertise: `${name}.test:${port + i}` }
      return start(name, { ...place, ...advertised, ...(!hasCertificates && { encryptionKeys }) }, transport)
    }
    await join('c', 0)
    const a = await join('a', 1)
    const b = await join('b', 2)
    await next(a.gossip.peers$, (peers) => peers.has('b'))
    /** Redials as a service would, until the result is something other than the direct link's ECONNREFUSED. */
    const redial = async (): ReturnType<typeof dial> => {
      const dialled = await dial(a, b)
      return dialled.outcome.includes('ECONNREFUSED') ? delay(50).then(redial) : dialled
    }
    return { b, redial }
  }

  test.each([
    ['keys', false],
    ['certificates', true],
  ])(
    'a relay forwards large frames and the close, and never sees plaintext (with %s) [slow]',
    async (_, hasCertificates) => {
      const { b, redial } = await startCut(hasCertificates)
      const { ask, channel, drains } = await redial()
      const unwrap = jest.spyOn(RecordLayer.prototype, 'unwrap')
      expect(await ask('secret'.padEnd(maxFrameBytes))).toHaveLength(maxFrameBytes)
      // Each end decrypts the frame once. If the relay's channels carried it as plaintext, there would be four more
      // matches.
      expect(unwrap.mock.results.filter(({ value }) => (value as Buffer).includes('secret'))).toHaveLength(2)
      unwrap.mockRestore()
      while (channel.write(Buffer.alloc(100_000)));
      await next(drains)
      channel.end()
      await next(b.closings)
      expect(b.accepted).toEqual(['a'])
    },
  )

  test("a relay can't impersonate the peer using its own certificate [slow]", async () => {
    const { redial } = await startCut(true)
    const ofRelay = new Tls(await authority.issue('c'))
    await ofRelay.open(() => undefined)
    const acceptAsRelay = ofRelay.acceptTunnel.bind(ofRelay)
    jest.spyOn(Tls.prototype, 'acceptTunnel').mockImplementation(acceptAsRelay)
    expect((await redial()).outcome).toContain('its name is b, but its certificate is for c')
  })
})
