import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { Resolver } from 'node:dns/promises'
import fs from 'node:fs/promises'
import {
  expectResponse,
  HostNames,
  lookUp,
  type Lookup,
} from '../../../../src/gossip/network/transport/tcp/host-names.js'
import { cleanUp, closeAll } from './sockets.js'

afterEach(closeAll)
afterEach(() => jest.restoreAllMocks())

const make = (lookup: Lookup, options = {}) => {
  const names = new HostNames({ lookup, connectTimeoutMs: 10_000, ...options })
  cleanUp(() => names.close())
  return names
}

/** Creates a fake lookup function whose calls the test resolves or rejects manually. */
const manual = () => {
  const asked: { host: string; answer: (ips: string[]) => void; fail: () => void }[] = []
  const lookup: Lookup = (host) =>
    new Promise((answer, reject) => asked.push({ host, answer, fail: () => reject(new Error('EAI_AGAIN')) }))
  return { asked, lookup }
}

const turn = () => new Promise((done) => setImmediate(done))

describe('HostNames.resolve', () => {
  it('returns the valid addresses from the lookup, without duplicates', async () => {
    const names = make(async () => ['::1', '127.0.0.1', 'no address', '::1'])
    expect(await names.resolve('peer.test')).toEqual(['::1', '127.0.0.1'])
    expect(await names.resolve('10.0.0.1')).toEqual(['10.0.0.1'])
    await expect(make(async () => ['no address']).resolve('peer.test')).rejects.toThrow('peer.test has no address')
  })

  it('keeps a host in use cached through 17,000 other lookups, but evicts an unused one [slow]', async () => {
    const lookup = jest.fn<Promise<string[]>, []>().mockResolvedValue(['10.0.0.1'])
    const names = make(lookup)
    await names.resolve('gone.test')
    for (let i = 0; i < 17_000; i++) await names.resolve(i % 5000 === 0 ? 'live.test' : `pod-${i}.test`)
    lookup.mockRejectedValue(new Error('EAI_AGAIN'))
    expect(await names.resolve('live.test')).toEqual(['10.0.0.1'])
    await expect(names.resolve('gone.test')).rejects.toThrow('EAI_AGAIN')
  })

  it('returns cached addresses while lookups fail', async () => {
    let isDown = false
    const names = make(async () => {
      if (isDown) throw new Error('EAI_AGAIN')
      return ['127.0.0.1']
    })
    await names.resolve('peer.test')
    isDown = true
    for (let i = 0; i < 3; i++) expect(await names.resolve('peer.test')).toEqual(['127.0.0.1'])
    await expect(names.resolve('other.test')).rejects.toThrow('EAI_AGAIN')
  })

  it("returns cached addresses while a lookup hangs, and doesn't wait for that lookup a second time", async () => {
    const { asked, lookup } = manual()
    const names = make(lookup)
    const first = names.resolve('peer.test')
    await turn()
    asked[0]!.answer(['127.0.0.1'])
    await first
    expect(await names.resolve('peer.test')).toEqual(['127.0.0.1'])
    expect(await Promise.race([names.resolve('peer.test'), turn()])).toEqual(['127.0.0.1'])
    expect(asked).toHaveLength(2)
    asked[1]!.answer(['127.0.0.2'])
    await turn()
    const again = names.resolve('peer.test')
    await turn()
    asked[2]!.answer(['127.0.0.2'])
    expect(await again).toEqual(['127.0.0.2'])
  })

  it('rejects after connectTimeoutMs, or when its signal aborts', async () => {
    const names = make(() => new Promise(() => undefined), { connectTimeoutMs: 20 })
    await expect(names.resolve('peer.test')).rejects.toThrow('peer.test did not resolve within 20 ms')
    await expect(names.resolve('peer.test', AbortSignal.timeout(5))).rejects.toThrow('did not resolve')
  })
})

test("HostNames.resolveInTurn doesn't count the time that a lookup waits behind another", async () => {
  const { asked, lookup } = manual()
  const names = make(lookup, { connectTimeoutMs: 20 })
  const stopped = names.resolveInTurn('stopped.test')
  const live = names.resolveInTurn('live.test')
  await expect(stopped).rejects.toThrow('stopped.test did not resolve within 20 ms')
  await expect(names.resolve('live.test')).rejects.toThrow('live.test did not resolve within 20 ms')
  asked[0]!.fail()
  await turn()
  asked[1]!.answer(['10.0.0.1'])
  expect(await live).toEqual(['10.0.0.1'])
})

describe('host name lookups', () => {
  it("run one at a time and are deduplicated by name, so they can't exhaust the thread pool", async () => {
    const { asked, lookup } = manual()
    const names = make(lookup)
    const results = ['a', 'b', 'a', 'b', 'a'].map((host) => names.resolve(host))
    for (const host of ['a', 'b']) {
      await turn()
      expect(
        asked.splice(0).map((one) => {
          one.answer(['127.0.0.1'])
          return one.host
        }),
      ).toEqual([host])
    }
    expect(await Promise.all(results)).toHaveLength(5)
    expect(asked).toEqual([])
  })

  it('are cancelled when the transport closes', async () => {
    let cancelled = false
    const names = make((_, signal) => {
      signal.addEventListener('abort', () => {
        cancelled = true
      })
      return new Promise(() => undefined)
    })
    const resolved = names.resolve('peer.test')
    await turn()
    names.close()
    await expect(resolved).rejects.toThrow('the transport is closed')
    expect(cancelled).toBe(true)
  })

  it("start only after a name server responds, because system lookups can't be cancelled", async () => {
    const server = createSocket('udp4')
    cleanUp(() => server.close())
    server.bind(0, '127.0.0.1')
    await once(server, 'listening')
    const resolver = (options = {}) => {
      const made = new Resolver({ timeout: 30, tries: 1, ...options })
      made.setServers([`127.0.0.1:${server.address().port}`])
      return made
    }
    const never = new AbortController().signal
    await expect(expectResponse('peer.test', never, [], resolver())).rejects.toThrow('no name server responded')
    const slow = resolver({ timeout: 60_000 })
    await expect(expectResponse('peer.test', AbortSignal.timeout(20), [], slow)).rejects.toThrow(
      'no name server responded',
    )
    // Echo each query back with the "no such name" (NXDOMAIN) flags set.
    server.on('message', (query, { port }) => {
      query.writeUInt16BE(0x8183, 2)
      server.send(query, port, '127.0.0.1')
    })
    await expectResponse('peer.test', never, [], resolver({ timeout: 10_000 }))
  })
})

test('localhost resolves without a name server, even if the hosts file omits it (as on Windows)', async () => {
  jest.spyOn(fs, 'readFile').mockResolvedValue('# 127.0.0.1 localhost')
  jest.spyOn(Resolver.prototype, 'resolve4').mockRejectedValue(Object.assign(new Error(), { code: 'ETIMEOUT' }))
  expect(await lookUp('localhost', new AbortController().signal)).toContain('127.0.0.1')
})

describe('when the name server only answers for cluster-internal names,', () => {
  const domains = ['other.local', 'shop.local']
  const ipv4 = { type: 1, bytes: 4 }
  const ipv6 = { type: 28, bytes: 16 }
  const never = new AbortController().signal

  /**
   * Returns a resolver whose name server knows `peer.shop.local` and ignores queries outside `.local`, as if its
   * upstream were down.
   */
  const resolverOf = async ({ type, bytes }: typeof ipv4, timeout: number): Promise<Resolver> => {
    const server = createSocket('udp4', (query, { port }) => {
      if (!query.includes('local')) return
      const typeOffset = query.indexOf(0, 12) + 1
      const exists = /peer.shop.local/.test(query.toString('latin1'))
      const record = Buffer.concat([Buffer.of(0xc0, 12, 0, type, 0, 1, 0, 0, 0, 0, 0, bytes), Buffer.alloc(bytes, 1)])
      const records = exists && query.readUInt16BE(typeOffset) === type ? [record] : []
      const flagsAndCounts = Buffer.of(0x81, exists ? 0x80 : 0x83, 0, 1, 0, records.length, 0, 0, 0, 0)
      const question = query.subarray(12, typeOffset + 4)
      server.send([query.subarray(0, 2), flagsAndCounts, question, ...records], port, '127.0.0.1')
    })
    cleanUp(() => server.close())
    await once(server.bind(0, '127.0.0.1'), 'listening')
    const resolver = new Resolver({ timeout, tries: 1 })
    resolver.setServers([`127.0.0.1:${server.address().port}`])
    return resolver
  }

  test.each([ipv4, ipv6])(
    'a lookup starts if the name resolves to a $bytes-byte address in a search domain',
    async (kind) => {
      await expect(expectResponse('peer', never, domains, await resolverOf(kind, 10_000))).resolves.toBeUndefined()
    },
  )

  test.each(['unknown', 'peer.'])(
    'no lookup starts for "%s", because the system resolver would hang [slow]',
    async (host) => {
      const response = expectResponse(host, never, domains, await resolverOf(ipv4, 100))
      await expect(response).rejects.toThrow('no name server responded')
    },
  )
})

test.each([
  ['search a.local\tb.local\noptions ndots:5', ['peer', 'peer.a.local', 'peer.b.local']],
  ['search a.local\ndomain b.local\n# search c.local', ['peer', 'peer.b.local']],
  ['nameserver 127.0.0.1', ['peer']],
])('with %j in resolv.conf, lookUp queries %j', async (text, names) => {
  jest.spyOn(fs, 'readFile').mockResolvedValue(text)
  const timeout = Object.assign(new Error(), { code: 'ETIMEOUT' })
  const query = jest.spyOn(Resolver.prototype, 'resolve4').mockRejectedValue(timeout)
  await expect(lookUp('peer', new AbortController().signal)).rejects.toThrow('no name server responded')
  expect(query.mock.calls.flat()).toEqual(names)
})
