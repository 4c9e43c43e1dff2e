import { of } from 'rxjs'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { pipeline } from 'node:stream'
import { BindError, ConfigError, ValueError } from 'grapevine-rx'
import { Gossiper, type GossiperOptions, type PeerState } from 'grapevine-rx/gossiper'
import { reservePorts } from '../../support/ports.js'
import { generateKey } from '../../../src/gossip/network/security/keyring.js'

const running: Gossiper[] = []

const create = async (options: Partial<GossiperOptions> = {}): Promise<Gossiper> => {
  const gossiper = new Gossiper({ port: await reservePorts(), ...options })
  running.push(gossiper)
  return gossiper
}

const start = (gossiper: Gossiper): Promise<void> =>
  new Promise((resolve, reject) => gossiper.start((error) => (error === undefined ? resolve() : reject(error))))

const stop = (gossiper: Gossiper): Promise<void> => new Promise((resolve) => gossiper.stop(resolve))

/** Starts two Gossipers and waits for the first to discover the second, which uses it as a seed. */
const pair = async (ofSeed: Partial<GossiperOptions> = {}): Promise<[Gossiper, Gossiper]> => {
  const seed = await create(ofSeed)
  await start(seed)
  const other = await create({ seeds: [seed.peer_name] })
  const met = once(seed, 'new_peer')
  await start(other)
  await met
  return [seed, other]
}

afterEach(async () => {
  await Promise.all(running.splice(0).map(stop))
})

test('a Gossiper throws the same errors as grapevine 1.x for invalid arguments', () => {
  for (const options of [undefined, {}, 0, { port: 0 }, { port: '9000' }]) {
    expect(() => new Gossiper(options as never)).toThrow('must specify a port')
  }
  expect(() => new Gossiper({ port: 9000, seeds: ['127.0.0.1:9000'] })).toThrow('cannot specify self as seed')
  expect(() => new Gossiper({ port: 9000, address: '::1', seeds: ['[::1]:9000'] })).toThrow(
    'cannot specify self as seed',
  )
  const gossiper = new Gossiper(9000)
  expect(() => gossiper.peerValue('', 'key')).toThrow('must specify a peer')
  expect(() => gossiper.peerValue('127.0.0.1:9001', '')).toThrow('must specify a key')
  expect(() => gossiper.peerKeys('')).toThrow('must specify a peer')
})

test('start passes a BindError or ConfigError to its callback', async () => {
  const { port } = (await pair())[0]
  await expect(start(new Gossiper(port))).rejects.toThrow(BindError)
  await expect(start(new Gossiper({ port: 70_000 }))).rejects.toThrow(ConfigError)
  await expect(start(new Gossiper({ port, seeds: ['localhost'] }))).rejects.toThrow(/"localhost" is not "host:port"/)
  await expect(start(new Gossiper({ port, secure: true } as never))).rejects.toThrow(/there is no option "secure"/)
})

test.each([
  ['no callback', undefined],
  ['a callback without parameters', () => undefined],
])('start emits a process warning if the port is in use and it has %s', async (_, callback) => {
  const first = await create()
  await start(first)
  const emitWarning = jest.spyOn(process, 'emitWarning')
  const warned = new Promise((resolve) => emitWarning.mockImplementation((...warning) => resolve(warning)))
  new Gossiper(first.port).start(callback)
  expect(await warned).toEqual([expect.stringContaining(String(first.port)), 'BindError'])
  emitWarning.mockRestore()
})

test('a Gossiper uses its address as its name, and returns no data for unknown peers', () => {
  const gossiper = new Gossiper({ port: 9000, address: '::1', seeds: ['[::1]:9002', '[::1]:9001'] })
  expect(gossiper.peer_name).toBe('[::1]:9000')
  expect(gossiper.allPeers()).toEqual(['[::1]:9002', '[::1]:9001'])
  expect(gossiper.livePeers()).toEqual(gossiper.allPeers())
  expect(gossiper.deadPeers()).toEqual([])
  expect(gossiper.peerKeys('127.0.0.1:1')).toEqual([])
  expect(gossiper.peerValue('127.0.0.1:1', 'key')).toBeUndefined()
})

test('start passes the Gossiper to its callback first, then to the "started" listeners', async () => {
  const gossiper = await create()
  const told: unknown[] = []
  gossiper.on('started', (self) => told.push('started', self))
  gossiper.start((error, self) => told.push(error, self))
  await once(gossiper, 'started')
  expect(told).toEqual([undefined, gossiper, 'started', gossiper])
  expect(gossiper.started).toBe(true)
})

test('stop calls its optional callback even if the Gossiper never started', async () => {
  const gossiper = await create()
  await stop(gossiper)
  gossiper.stop()
  expect(gossiper.started).toBe(false)
})

test("values are serialized as JSON, and peerValue accepts the local node's name", async () => {
  const [seed, other] = await pair()
  const updates: unknown[][] = []
  seed.on('update', (...update) => updates.push(update))
  other.setLocalState('nothing', undefined)
  other.setLocalState('date', new Date(0))
  other.setLocalState('nested', { x: [1, undefined] })
  while (updates.length < 3) await once(seed, 'update')
  const name = other.peer_name
  expect(updates).toEqual([
    [name, 'nothing', null, undefined],
    [name, 'date', '1970-01-01T00:00:00.000Z', undefined],
    [name, 'nested', { x: [1, null] }, undefined],
  ])
  expect(seed.peerKeys(name)).toEqual(['nothing', 'date', 'nested'])
  expect(seed.peerValue(name, 'nested')).toEqual({ x: [1, null] })
  expect(other.peerKeys(name)).toEqual(seed.peerKeys(name))
  expect(other.peerValue(name, 'date')).toBe(other.getLocalState('date'))
})

test('setLocalState replicates a 1 MB value, but throws synchronously for an oversized one', async () => {
  const [seed, other] = await pair()
  const arrived = once(seed, 'update')
  other.setLocalState('large', 'x'.repeat(1_000_000))
  expect((await arrived)[2]).toHaveLength(1_000_000)
  expect(() => other.setLocalState('larger', 'x'.repeat(5_000_000))).toThrow(ValueError)
})

test('a key expires on both the node that set it and its peer [slow]', async () => {
  const [seed, other] = await pair()
  const expiresAt = Date.now() + 2000
  const expired = Promise.all([once(seed, 'expire'), once(other, 'expire')])
  const sentAt = Date.now()
  const roundingMs = 50
  const transitMs = once(seed, 'update').then(() => Date.now() - sentAt)
  other.setLocalState('lease', 'mine', expiresAt)
  const [there, here] = await expired
  expect(here).toEqual([other.peer_name, 'lease', 'mine', expiresAt])
  expect(there).toEqual([other.peer_name, 'lease', 'mine', expect.any(Number)])
  // Values are sent with their remaining TTL, so they expire later on the peer by the time spent in transit.
  expect(there[3]).toBeGreaterThanOrEqual(expiresAt - roundingMs)
  expect(there[3]).toBeLessThanOrEqual(expiresAt + (await transitMs) + roundingMs)
  expect(seed.peerKeys(other.peer_name)).toEqual([])
  expect(other.peerKeys(other.peer_name)).toEqual([])
  expect(other.getLocalState('lease')).toBeUndefined()
})

test('setLocalState with an expiry time in the past removes the key without throwing', async () => {
  const gossiper = await create()
  gossiper.setLocalState('key', 1)
  gossiper.setLocalState('key', 2, Date.now() - 1)
  expect(await once(gossiper, 'expire')).toEqual([gossiper.peer_name, 'key', 2, expect.any(Number)])
  expect(gossiper.getLocalState('key')).toBeUndefined()
})

test('a restarted Gossiper keeps its local state, and its peers emit peer_failed and peer_alive', async () => {
  const [seed, other] = await pair()
  const name = other.peer_name
  other.setLocalState('key', 'kept')
  await once(seed, 'update')

  const failed = once(seed, 'peer_failed')
  const former = other.gossip
  await stop(other)
  expect(await failed).toEqual([name])
  expect([seed.livePeers(), seed.deadPeers()]).toEqual([[], [name]])

  const alive = once(seed, 'peer_alive')
  const updated = once(seed, 'update')
  other.setLocalState('more', 1)
  await start(other)
  expect(other.gossip).not.toBe(former)
  expect(await alive).toEqual([name])
  await updated
  expect(seed.peerValue(name, 'key')).toBe('kept')
  expect(seed.livePeers()).toEqual([name])
})

test('in each gossip round, a Gossiper emits "gossip start", and "gossip" with the peer it contacts', async () => {
  const [seed, other] = await pair({ tuning: { roundIntervalMs: 50 } })
  const began = once(seed, 'gossip start')
  const [peer] = (await once(seed, 'gossip')) as [PeerState]
  await began
  expect([peer.port, peer.name, String(peer)]).toEqual([other.port, other.peer_name, other.peer_name])
})

test('the gossip property exposes the underlying node, which shares its state with the Gossiper', async () => {
  const [seed, other] = await pair()
  other.gossip.set('key', 'by the new API')
  expect(await once(seed, 'update')).toEqual([other.peer_name, 'key', 'by the new API', undefined])
  expect(other.getLocalState('key')).toBe('by the new API')
  expect(seed.gossip.peers.get(other.peer_name)?.status).toBe('alive')
})

describe('a Gossiper with the "legacy" option', () => {
  const key = generateKey()

  test.each<[string, Partial<GossiperOptions>]>([
    ['encryption keys', { encryptionKeys: [key] }],
    ['an Observable of keys, which could drop "plain" later', { encryptionKeys: of([key, 'plain']) }],
    ['"admit"', { admit: () => false }],
  ])('fails to start when combined with %s', async (_, options) => {
    const started = start(await create({ legacy: true, ...options }))
    await expect(started).rejects.toThrow(ConfigError)
    await expect(started).rejects.toThrow('"plain"')
  })

  test('starts if encryptionKeys includes "plain"', async () => {
    await expect(start(await create({ legacy: true, encryptionKeys: [key, 'plain'] }))).resolves.toBeUndefined()
  })

  test('passes the connecting peer\'s remote address to "admit" [needs 127.0.0.2]', async () => {
    const addresses: string[] = []
    const admit = ({ address }: { address: string }): boolean => addresses.push(address) > 0
    const seed = await create({ legacy: true, encryptionKeys: ['plain'], admit })
    await start(seed)
    const proxy = createServer((socket) => {
      const onward = connect({ host: '127.0.0.1', port: seed.port, localAddress: '127.0.0.2' })
      pipeline(socket, onward, socket, () => undefined)
    })
    await once(proxy.listen(0, '127.0.0.1'), 'listening')
    const other = await create({ seeds: [`127.0.0.1:${(proxy.address() as AddressInfo).port}`] })
    await Promise.all([once(seed, 'new_peer'), start(other)]).finally(() => proxy.close())
    expect(addresses[0]).toBe('127.0.0.2')
  })

  test.each([0, 1, 2, 3, 4])("doesn't leak a timer when stopped %i ticks after starting", async (ticks) => {
    const gossiper = await create({ legacy: true })
    const set = jest.spyOn(globalThis, 'setInterval')
    const clear = jest.spyOn(globalThis, 'clearInterval')
    const started = Promise.allSettled([start(gossiper)])
    for (let i = 0; i < ticks; i++) await new Promise((resolve) => process.nextTick(resolve))
    await Promise.all([stop(gossiper), started])
    const cleared: unknown[] = clear.mock.calls.flat()
    const left = set.mock.results.filter(({ value }) => !cleared.includes(value))
    jest.restoreAllMocks()
    expect(left).toHaveLength(0)
  })
})

test.each<[string, () => unknown]>([
  ['throws', () => JSON.parse('') as unknown],
  ['rejects', async () => JSON.parse('') as unknown],
])('if a listener %s, the Gossiper emits a warning instead of crashing the process', async (_, listener) => {
  const gossiper = await create()
  const emitWarning = jest.spyOn(process, 'emitWarning')
  const warning = new Promise((resolve) => emitWarning.mockImplementation(resolve))
  gossiper.on('expire', listener)
  gossiper.setLocalState('lease', 1, Date.now())
  expect(await warning).toContain('a listener for "expire" failed: SyntaxError')
  emitWarning.mockRestore()
})

test('a seed with brackets around an IPv4 address has the same name as without them', () => {
  expect(new Gossiper({ port: 9000, seeds: ['[127.0.0.1]:9001'] }).allPeers()).toEqual(['127.0.0.1:9001'])
})
