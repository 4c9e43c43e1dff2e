import * as fc from 'fast-check'
import type { Message } from '../../../src/gossip/core/state/messages/message.js'
import { pushCheckMs } from '../../../src/gossip/core/failure-detection/probes.js'
import { seededRandom } from '../../../src/lib/random.js'
import type { LinkRule } from '../../../src/tools/testing/link.js'
import { NodeTime, SimulatedCore } from '../../../src/tools/testing/node-time.js'
import { SimulatedCluster } from '../../../src/tools/testing/simulated-cluster.js'
import { SimulatedNetwork } from '../../../src/tools/testing/simulated-network.js'
import { VirtualScheduler } from '../../../src/tools/testing/virtual-scheduler.js'
import type { Received, TransportProblem } from '../../../src/gossip/network/transport/transport.js'
import { jsonCodec } from '../../../src/gossip/network/wire/codec.js'
import { testSessions } from '../../gossip/network/transport/json-codec.js'
import { message } from '../../gossip/network/transport/messages.js'

const port = 7000
const codec = jsonCodec()

/** Creates a network with a transport per host. `told` logs each received message as `time from>to number`. */
const make = (link: Partial<LinkRule> = {}, hosts: readonly string[] = ['a', 'b', 'c']) => {
  const scheduler = new VirtualScheduler()
  const network = new SimulatedNetwork({ scheduler, random: seededRandom(3), link })
  const told: string[] = []
  const problems: (TransportProblem & { atMs: number })[] = []
  const open = (host: string, time = new NodeTime(scheduler)) => {
    const transport = network.transport(time)
    transport.bind(testSessions(codec), { host, port })
    transport.received$.subscribe(({ from, content }) => {
      if (content._tag === 'Left' || content.right.type !== 'digest') throw new Error('not a digest')
      told.push(`${scheduler.now()} ${from.slice(0, -5)}>${host} ${content.right.exchange}`)
    })
    transport.problems$.subscribe((problem) => problems.push({ ...problem, atMs: scheduler.now() }))
    return transport
  }
  const ends = new Map(hosts.map((host) => [host, open(host)]))
  let sent = 0
  const send = (from: string, to: string, what: Message = message(sent + 1)): void => {
    sent += 1
    ends.get(from)!.send({ host: to, port }, what)
  }
  /** Opens a connection for each pair of hosts, such as `ab`, then advances to 1000 ms and clears the log. */
  const connect = (...pairs: string[]): void => {
    for (const [from, to] of pairs) send(from!, to!, message(0))
    scheduler.advanceTo(1000)
    told.length = 0
    sent = 0
  }
  return { scheduler, network, told, problems, open, ends, send, connect }
}

const large = message(1, 'x'.repeat(3000))

describe('a simulated link', () => {
  it('delays a message by its latency, plus a round trip for a new connection', () => {
    const { scheduler, told, send } = make({ latencyMs: 20 })
    send('a', 'b')
    scheduler.advanceTo(100)
    send('a', 'b')
    scheduler.advanceTo(200)
    expect(told).toEqual(['60 a>b 1', '120 a>b 2'])
  })

  it('adds up to jitterMs of delay, in whole milliseconds', () => {
    const { scheduler, told, send, connect } = make({ latencyMs: 10, jitterMs: 5 })
    connect('ab')
    for (let i = 0; i < 100; i++) {
      send('a', 'b')
      scheduler.advanceBy(20)
    }
    expect(new Set(told.map((line) => parseFloat(line) % 20))).toEqual(new Set([10, 11, 12, 13, 14, 15]))
  })

  it('queues messages according to its bandwidth', () => {
    const { scheduler, network, told, send, connect } = make()
    connect('ab', 'ba')
    network.setLinks({ bytesPerSecond: 10 * Buffer.byteLength(codec.encode(message(1))) }) // one message every 100 ms
    for (let i = 0; i < 3; i++) send('a', 'b')
    send('b', 'a') // each direction has its own bandwidth
    scheduler.advanceTo(2000)
    expect(told).toEqual(['1101 a>b 1', '1101 b>a 4', '1201 a>b 2', '1301 a>b 3'])
    expect(network.traffic.slowestMs).toBe(301)
  })

  it("shares its bandwidth, so a large message doesn't block another connection", () => {
    const { scheduler, told, send, ends } = make({ bytesPerSecond: 20_000 })
    send('a', 'b', message(1, 'x'.repeat(40_000)))
    ends.get('a')!.send({ host: 'b', port }, message(2), 'new')
    scheduler.advanceTo(1000)
    expect(told).toEqual([expect.stringMatching(/a>b 2$/)])
    scheduler.advanceTo(2200)
    expect(told).toHaveLength(2)
  })

  it("can be reconfigured while in use, and can override the network's defaults", () => {
    const { scheduler, network, told, send, connect } = make()
    connect('ab', 'ba', 'ac')
    const all = (): number[] => {
      told.length = 0
      const startMs = scheduler.now()
      send('a', 'b')
      send('b', 'a')
      send('a', 'c')
      scheduler.advanceBy(100)
      return told.map((line) => parseFloat(line) - startMs)
    }
    network.setLink('a', 'b', { latencyMs: 50 })
    expect(all()).toEqual([1, 1, 50])
    expect(told.at(-1)).toMatch(/a>b/)
    network.setLinks({ latencyMs: 10 })
    expect(all()).toEqual([10, 10, 50])
    network.setLink('a', 'b', undefined)
    expect(all()).toEqual([10, 10, 10])
    network.setLink('a', 'b', { loss: 1 })
    network.heal()
    expect(all()).toEqual([10, 10, 10])
  })

  it('blocks a message over its mtuBytes, and all later ones, until the connection times out', () => {
    const { scheduler, told, send } = make({ mtuBytes: 1400 })
    send('a', 'b')
    send('a', 'b', large)
    // The response to the first message counts for all three, so the timeout only starts with the probe that follows a
    // large push.
    scheduler.advanceTo(pushCheckMs)
    send('a', 'b')
    scheduler.advanceBy(6001)
    send('a', 'b')
    scheduler.advanceTo(200_000)
    expect(told).toEqual(['3 a>b 1', '9004 a>b 4'])
  })
})

describe('a lost packet in the simulated network', () => {
  it.each([
    [100, 1220],
    [300, 1650],
    [1000, 2510],
  ])('is retransmitted with exponential backoff: after a %i ms outage, it arrives at %i ms', (outageMs, arrivalMs) => {
    const { scheduler, network, told, send, connect } = make({ latencyMs: 5 })
    connect('ab')
    network.setLink('a', 'b', { loss: 1, latencyMs: 10 })
    send('a', 'b')
    scheduler.advanceBy(outageMs)
    network.heal()
    scheduler.advanceBy(5000)
    expect(told).toEqual([`${arrivalMs} a>b 1`])
  })

  it('is retransmitted after one round trip if a later packet arrives, and the later packet waits for it', () => {
    const { scheduler, network, told, send, connect } = make({ latencyMs: 10 })
    connect('ab')
    network.setLinks({ loss: 1 })
    send('a', 'b')
    network.setLinks({ loss: 0 })
    send('a', 'b')
    scheduler.advanceBy(1000)
    expect(told).toEqual(['1030 a>b 1', '1030 a>b 2'])
  })

  it('delays a new connection by a second', () => {
    const { scheduler, network, told, send } = make({ loss: 1 })
    send('a', 'b')
    network.setLinks({ loss: 0 })
    scheduler.advanceTo(2000)
    expect(told).toEqual(['1003 a>b 1'])
  })

  it("doesn't cause a connection's messages to be lost, duplicated or reordered", async () => {
    const link = fc.record({
      loss: fc.constantFrom(0.05, 0.3),
      jitterMs: fc.nat(50),
      bytesPerSecond: fc.constantFrom(Infinity, 200_000),
    })
    const sends = fc.array(fc.tuple(fc.nat(5000), fc.nat(100)), { maxLength: 40 })
    const property = fc.property(link, sends, (rule, sends) => {
      const { scheduler, network, told, send, connect } = make()
      connect('ab')
      network.setLinks(rule)
      for (const [i, [bytes, gapMs]] of sends.entries()) {
        send('a', 'b', message(i, 'x'.repeat(bytes)))
        scheduler.advanceBy(gapMs)
      }
      network.setLinks({ loss: 0 })
      scheduler.advanceBy(60_000)
      expect(told.map((line) => Number(line.split(' ')[2]))).toEqual([...sends.keys()])
    })
    await fc.assert(property)
  })
})

describe('a simulated connection', () => {
  it("can't be opened across a cut link in either direction", () => {
    const { scheduler, network, told, problems, send } = make()
    network.cut('a', 'b')
    send('a', 'b')
    send('b', 'a')
    scheduler.advanceTo(2000)
    expect(problems).toMatchObject(
      ['b:7000', 'a:7000'].map((address) => ({ atMs: 2000, kind: 'unreachable', address, refused: false })),
    )
    network.heal()
    send('a', 'b')
    scheduler.advanceBy(10_000)
    expect(told).toEqual(['2003 a>b 3'])
  })

  it('stalls silently while its link is cut, and resumes at the next retransmission', () => {
    const { scheduler, network, told, problems, send, connect } = make()
    connect('ab')
    network.cut('a', 'b')
    send('a', 'b')
    scheduler.advanceBy(2000)
    network.heal()
    send('a', 'b')
    scheduler.advanceBy(2000)
    expect([told, problems]).toEqual([['4031 a>b 1', '4033 a>b 2'], []])
  })

  it('is dropped after 6 s without a response, so the next message needs a new connection', () => {
    const { scheduler, network, problems, send, connect } = make()
    connect('ab')
    scheduler.advanceTo(3000)
    network.cut('a', 'b')
    send('a', 'b')
    scheduler.advanceTo(9100)
    send('a', 'b')
    scheduler.advanceTo(12_000)
    expect(problems).toMatchObject([{ atMs: 11_100, kind: 'unreachable', address: 'b:7000' }])
  })

  it("reports a crash to the dialler while idle only if it's among the dialler's eight most recent connections", () => {
    const hosts = 'b c d e f g h i j'.split(' ')
    const { scheduler, ends, problems, connect } = make({}, ['a', ...hosts])
    for (const host of hosts) ends.get(host)!.received$.subscribe(({ reply }) => reply(message(0)))
    connect(...hosts.map((host) => `a${host}`))
    scheduler.advanceTo(60_000)
    ends.get('b')!.crash()
    ends.get('c')!.crash()
    scheduler.advanceBy(100)
    expect(problems).toMatchObject([{ atMs: 60_001, kind: 'disconnected', address: 'c:7000' }])
  })

  it('carries only one exchange if it\'s opened with the "new" route', () => {
    const { scheduler, ends, told } = make()
    const replies: Received['reply'][] = []
    ends.get('b')!.received$.subscribe(({ reply }) => replies.push(reply))
    ends.get('a')!.send({ host: 'b', port }, message(1), 'new')
    for (const exchange of [2, 3]) {
      scheduler.advanceBy(100)
      replies[0]!(message(exchange))
    }
    scheduler.advanceBy(100)
    expect(told).toEqual(['3 a>b 1', '101 b>a 2'])
  })

  it("loses its in-flight messages when it's reset", () => {
    const { scheduler, ends, told, problems, send, connect } = make()
    connect('ab')
    send('a', 'b')
    ends.get('b')!.resetConnections()
    scheduler.advanceBy(10)
    send('a', 'b')
    scheduler.advanceBy(10)
    expect(told).toEqual(['1013 a>b 2'])
    expect(problems).toMatchObject([{ kind: 'disconnected', address: 'b:7000' }])
  })

  it('delivers the frames that an interceptor returns', () => {
    const { scheduler, network, told, send } = make()
    network.encodes = true
    network.intercept((frame) => [frame, codec.encode(message(9))])
    send('a', 'b')
    scheduler.advanceBy(10)
    expect(told).toEqual(['3 a>b 1', '3 a>b 9'])
  })
})

describe('a simulated partition', () => {
  const hosts = ['a', 'b', 'c', 'd', 'e', 'f']
  const pairs = (network: SimulatedNetwork): string[] =>
    hosts.flatMap((from) => hosts.filter((to) => to > from && network.connects(from, to)).map((to) => from + to))

  it.each([
    [
      'two halves',
      [
        ['a', 'b', 'c'],
        ['d', 'e', 'f'],
      ],
      'ab ac bc de df ef',
    ],
    [
      'three groups',
      [
        ['a', 'b'],
        ['c', 'd'],
        ['e', 'f'],
      ],
      'ab cd ef',
    ],
    ['one isolated host and the rest unlisted', [['c']], 'ab ad ae af bd be bf de df ef'],
    ['every host isolated', hosts.map((host) => [host]), ''],
    ['no groups', [], 'ab ac ad ae af bc bd be bf cd ce cf de df ef'],
    ['two groups and several unlisted hosts', [['a', 'b'], ['c']], 'ab de df ef'],
  ] as const)('leaves the right hosts connected, given %s', (_, groups, connected) => {
    const { network } = make({}, hosts)
    network.partition(...groups)
    expect(pairs(network).join(' ')).toBe(connected)
    for (const host of hosts) expect(network.connects(host, host)).toBe(true)
  })

  it('replaces the previous partition, and is independent of cut links', () => {
    const { network } = make({}, hosts)
    network.partition(['a'], ['b'])
    network.partition(['a', 'b'])
    network.cut('c', 'd')
    expect(pairs(network)).toEqual(['ab', 'ce', 'cf', 'de', 'df', 'ef'])
    network.heal()
    expect(pairs(network)).toHaveLength(15)
  })
})

describe('a simulated address', () => {
  it('refuses connections if nothing is listening', () => {
    const { scheduler, problems, send, ends } = make()
    send('a', 'nobody')
    ends.get('b')!.crash()
    send('a', 'b')
    scheduler.advanceTo(10)
    expect(problems).toMatchObject([
      { atMs: 2, address: 'nobody:7000', refused: true },
      { atMs: 2, address: 'b:7000', refused: true },
    ])
  })

  it("doesn't receive messages sent on an old connection after its process restarts", () => {
    const { scheduler, told, send, ends, open, connect } = make({ latencyMs: 10 })
    connect('ab')
    send('a', 'b')
    ends.get('b')!.crash()
    open('b')
    scheduler.advanceBy(20)
    send('a', 'b')
    scheduler.advanceBy(100)
    expect(told).toEqual(['1050 a>b 2'])
  })

  it('receives all pending messages when its paused process resumes', () => {
    const { scheduler, told, send, open } = make()
    const time = new NodeTime(scheduler)
    open('paused', time)
    time.pause()
    send('a', 'paused')
    send('b', 'paused')
    scheduler.advanceTo(50)
    expect(told).toEqual([])
    time.resume()
    expect(told).toEqual(['50 a>paused 1', '50 b>paused 2'])
  })

  it('receives messages in order if its process is paused while the core is busy', () => {
    const { scheduler, told, send, open } = make()
    const core = new SimulatedCore(scheduler)
    const time = new NodeTime(scheduler, 0, core)
    open('busy', time)
    send('a', 'busy')
    send('a', 'busy')
    scheduler.advanceTo(2) // the connection has been accepted
    core.costMs = 100
    scheduler.advanceTo(10)
    time.pause()
    send('a', 'busy')
    scheduler.advanceTo(500)
    time.resume()
    scheduler.advanceTo(1000)
    expect(told).toEqual(['3 a>busy 1', '500 a>busy 2', '600 a>busy 3'])
  })

  it('silently drops replies after its process has crashed', () => {
    const { scheduler, told, problems, send, ends } = make()
    ends.get('b')!.received$.subscribe(({ reply }) => {
      reply(message(9))
      ends.get('a')!.crash()
    })
    send('a', 'b')
    scheduler.advanceTo(5000)
    expect([told, problems]).toEqual([['3 a>b 1'], []])
  })
})

describe('the simulated network', () => {
  it('counts traffic in encoded bytes', () => {
    const { scheduler, network, send } = make()
    const padded = [0, 10, 300].map((padding) => message(1, 'ü€'.repeat(padding)))
    for (const each of padded) send('a', 'b', each)
    network.cut('a', 'b')
    send('a', 'b', padded[0]) // counted as sent, even though it never arrives
    scheduler.advanceTo(10)
    const sizes = [...padded, padded[0]!].map((each) => Buffer.byteLength(codec.encode(each)))
    expect(network.traffic).toMatchObject({
      messages: 4,
      bytes: sizes.reduce((sum, size) => sum + size, 0),
      largestBytes: sizes[2],
    })
  })

  it("counts a whole cluster's messages and bytes exactly [slow]", () => {
    const cluster = new SimulatedCluster({
      seed: 5,
      link: { loss: 0.1 },
      options: { limits: { maxMessageBytes: 2048, maxEntryBytes: 512 } },
    })
    let messages = 0
    let bytes = 0
    let largestBytes = 0
    cluster.network.tap((each) => {
      const size = Buffer.byteLength(codec.encode(each))
      messages += 1
      bytes += size
      largestBytes = Math.max(largestBytes, size)
    })
    const [a, b] = cluster.startMany(['a', 'b', 'c', 'd'])
    for (let i = 0; i < 100; i++) {
      a.set(`k${i % 30}`, { text: 'ß'.repeat(i), list: [i, null, 1e21] })
      b.set(`k${i % 7}`, i, cluster.time('b').clock().wallMs + 2000)
      if (i % 3 === 0) a.delete(`k${i % 30}`)
      if (i === 20) cluster.network.partition(['a'], ['b', 'c', 'd'])
      if (i === 80) cluster.network.heal()
      cluster.advanceBy(200)
    }
    expect(messages).toBeGreaterThan(300)
    expect(cluster.network.traffic).toMatchObject({ messages, bytes, largestBytes })
    expect(largestBytes).toBeGreaterThan(1024)
    expect(largestBytes).toBeLessThanOrEqual(2048)
  })

  it("stops calling a tap once it's removed", () => {
    const { network, send } = make()
    const seen: string[] = []
    network.tap((_, from, to) => seen.push(`${from.host}>${to.host}`))
    send('a', 'b')
    network.tap(undefined)
    send('a', 'c')
    expect(seen).toEqual(['a>b'])
  })
})

describe('at its connection limits, the simulated transport', () => {
  const many = (length: number): string[] => Array.from({ length }, (_, i) => `n${i}`)

  it("closes the oldest of 257 connections that haven't sent a message yet", () => {
    const { scheduler, told, problems, send } = make({ latencyMs: 1 }, ['seed', ...many(257)])
    for (const host of many(257)) send(host, 'seed')
    scheduler.advanceTo(100)
    expect(told).toHaveLength(256)
    expect(problems).toMatchObject([
      { kind: 'too-many-connections', address: 'n0:7000', outbound: false },
      { kind: 'disconnected', address: 'seed:7000' },
    ])
  })

  it("closes the oldest authenticated connection, and doesn't count one that's already closed", () => {
    const { scheduler, network, problems, ends, send } = make({ latencyMs: 1 }, ['a', 'b', 'c', 'd'])
    network.connectionLimits.maxInboundConnections = 1
    for (const host of ['b', 'c', 'd']) {
      send(host, 'a')
      scheduler.advanceBy(100)
      ends.get('b')!.crash()
    }
    expect(problems).toMatchObject([{ kind: 'too-many-connections', address: 'c:7000' }, { kind: 'disconnected' }])
  })

  it('drops a message while all outbound connections are busy, and later replaces an idle connection', () => {
    const { scheduler, network, told, problems, send } = make({ latencyMs: 1 })
    network.connectionLimits.maxOutboundConnections = 1
    send('a', 'b')
    send('a', 'c')
    scheduler.advanceTo(100)
    send('a', 'c')
    scheduler.advanceTo(200)
    expect(told).toEqual(['3 a>b 1', '103 a>c 3'])
    expect(problems).toMatchObject([{ kind: 'not-sent', address: 'c:7000' }])
  })

  it('allows at most 128 concurrent dials to unknown addresses', () => {
    const { scheduler, problems, send } = make({}, ['a', ...many(129)])
    for (const host of many(129)) send('a', host)
    scheduler.advanceTo(100)
    expect(problems).toMatchObject([
      { kind: 'not-sent', address: 'n128:7000', detail: expect.stringContaining('unknown addresses') as string },
    ])
  })
})

test('simulated keep-alive probes close an idle connection 25 s after the remote machine vanishes', async () => {
  const { scheduler, ends } = make()
  const closes: string[] = []
  await ends.get('b')!.connections!.listen((connection) => {
    scheduler.schedule(() => connection.prove(0))
    connection.events = { ...connection.events, closed: (detail) => closes.push(`${scheduler.now()} ${detail}`) }
  })
  ends.get('a')!.connections!.dial$({ host: 'b', port }).subscribe()
  scheduler.advanceTo(60_000)
  ends.get('a')!.vanish()
  scheduler.advanceTo(200_000)
  expect(closes).toEqual(['85000 the connection timed out'])
})

describe('the simulated accept queue', () => {
  /** Has each dialler send one message to a busy process, where every message and timer costs `costMs`. */
  const crowd = (diallers: readonly string[], costMs: number) => {
    const scene = make({}, diallers)
    const time = new NodeTime(scene.scheduler, 0, new SimulatedCore(scene.scheduler, costMs))
    const busy = scene.open('busy', time)
    for (const dialler of diallers) scene.send(dialler, 'busy')
    return { ...scene, time, busy }
  }

  it('adds no delay if event loop turns take no time', () => {
    const { scheduler, told } = crowd(['a', 'b', 'c'], 0)
    scheduler.advanceTo(1000)
    expect(told).toEqual(['3 a>busy 1', '3 b>busy 2', '3 c>busy 3'])
  })

  it('hands a process one connection per turn, so other work runs in between', () => {
    const { scheduler, told, time } = crowd(['a', 'b', 'c', 'd'], 100)
    const work = (): void => {
      told.push('other work')
      time.schedule(work)
    }
    time.schedule(work, 2)
    scheduler.advanceTo(2000)
    const senders = told.map((line) => /(\w)>/.exec(line)?.[1] ?? '.')
    expect(senders.join('')).toMatch(/a\.*b\.+c\.+d/)
  })

  it("still delivers a queued connection's message after the dialler has closed the connection", () => {
    const { scheduler, told, ends } = crowd(['a', 'b', 'c'], 100)
    scheduler.advanceTo(10)
    ends.get('c')!.crash()
    scheduler.advanceTo(1000)
    expect(told.at(-1)).toMatch(/c>busy 3/)
  })

  it('is dropped when its port closes, which disconnects the diallers', () => {
    const { scheduler, problems, busy } = crowd(['a', 'b', 'c'], 100)
    scheduler.advanceTo(10)
    void busy.close()
    scheduler.advanceTo(1000)
    expect(problems.map(({ kind }) => kind)).toEqual(['disconnected', 'disconnected', 'disconnected'])
  })

  it('holds 511 connections, and lets further dials time out', () => {
    const diallers = Array.from({ length: 515 }, (_, i) => `n${i}`)
    const { scheduler, problems } = crowd(diallers, 5000)
    scheduler.advanceTo(2500)
    // The process accepted the first connection immediately, so three of the 515 don't fit.
    expect(problems.map(({ detail }) => detail)).toEqual(Array<string>(3).fill('no answer in 2000 ms'))
  })
})

describe('a closed simulated socket with 30 s of unsent data', () => {
  it.each([
    { when: 'the other end responds', closing: ['a'] },
    { when: 'the other end is closed too', closing: ['a', 'b'] },
  ])("stops using the link's bandwidth if $when", ({ closing }) => {
    const { scheduler, network, ends, send, connect } = make({ bytesPerSecond: 10_000 })
    connect('ab')
    for (let i = 0; i < 100; i++) send('a', 'b', large)
    for (const host of closing) void ends.get(host)!.close()
    scheduler.advanceTo(60_000)
    expect(network.traffic.slowestMs).toBeLessThan(5000)
  })
})
