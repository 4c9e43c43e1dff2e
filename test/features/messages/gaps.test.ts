// Every broadcast either arrives or shows up as a gap, even if the sender never had a queue for that receiver.
import { SimulatedCluster } from 'grapevine-rx/testing'
import { NEVER } from 'rxjs'
import { endpointKey } from '../../../src/features/messages/delivery/registration.js'
import { suspend } from '../../support/stopped-machine.js'
import { advanceAsync, attach, numbers, startThree } from './simulated.js'

const possibleGap = (peer: string | undefined) => ({ peer, count: undefined })

test.each([1, 80, 300])(
  'a graceful deploy at %i ms latency causes no gaps, and a new node gets every broadcast once ready [slow]',
  async (latencyMs) => {
    const { cluster, a, b } = startThree({}, { link: { latencyMs } })
    let sent = 0
    const broadcastFor = async (ms: number, isDone = () => false) => {
      for (let passedMs = 0; passedMs < ms && !isDone(); passedMs += 20) {
        if (cluster.names.includes('a')) a.broadcast('x', sent++)
        await advanceAsync(cluster, 20)
      }
    }
    cluster.start('d')
    const d = attach(cluster, 'd')
    let sentBeforeReady = Infinity
    void d.ready().then(() => {
      sentBeforeReady = sent
    })
    await broadcastFor(6000, () => sent > sentBeforeReady + 5)
    cluster.leave('a')
    await broadcastFor(3000, () => !cluster.names.includes('a'))
    cluster.advanceBy(70_000)
    expect(b.received).toEqual(numbers(sent))
    expect(d.received).toEqual(numbers(sent).slice(-d.received.length))
    expect(d.received).toContain(sentBeforeReady)
  },
)

describe('if a receiver leaves before a new sender has connected to it,', () => {
  const leaveAfterBroadcast = (fault: (network: SimulatedCluster['network']) => void) => {
    const { cluster, b } = startThree()
    cluster.start('d')
    const d = attach(cluster, 'd')
    cluster.advanceBy(15_000) // lets the initial connections close
    fault(cluster.network)
    d.broadcast('x', 0)
    cluster.runUntil(() => isBroadcaster(cluster, 'b', d.name), 1000, 10)
    cluster.leave('b')
    const leaveMs = cluster.runUntil(() => !cluster.names.includes('b'), 10_000, 10)
    return { received: b.received, sender: d.name, leaveMs }
  }

  const isBroadcaster = (cluster: SimulatedCluster, host: string, peer: string): boolean =>
    JSON.stringify(cluster.gossip(host).namespace('messages').value(peer, endpointKey)).includes('"broadcasts":null')

  test.each(['drop', 'reject'] as const)(
    'it waits for the pending broadcast, even if its port is set to %s connections',
    (how) => {
      const { received, leaveMs } = leaveAfterBroadcast((network) => network.blockInbound('b', how))
      expect(received).toEqual([0])
      expect(leaveMs).toBeLessThan(3000)
    },
  )

  test("it sees a gap after 5 s if the pending broadcast can't be delivered", () => {
    const { received, sender, leaveMs } = leaveAfterBroadcast((network) => {
      const { connections } = network.transportAt({ host: 'd', port: 7000 })!
      jest.spyOn(connections!, 'dial$').mockReturnValue(NEVER)
      network.blockInbound('d')
    })
    expect(received).toEqual([possibleGap(sender)])
    expect(leaveMs).toBeLessThan(6500)
  })
})

describe('if a sender starts and broadcasts while the receiver is paused,', () => {
  const broadcastDuringPause = () => {
    const { cluster, b } = startThree()
    cluster.pause('b')
    cluster.advanceBy(10_000)
    cluster.start('d')
    const d = attach(cluster, 'd')
    cluster.advanceBy(2000)
    for (const i of numbers(3)) d.broadcast('x', i)
    cluster.advanceBy(1000)
    const resumeAfter = (ms: number): unknown[] => {
      cluster.advanceBy(ms)
      cluster.resume('b')
      cluster.advanceBy(40_000)
      return b.received
    }
    return { cluster, d, resumeAfter }
  }

  test('the receiver gets either the broadcasts or a gap with their count [slow]', () => {
    const { d, resumeAfter } = broadcastDuringPause()
    expect([numbers(3), [{ peer: d.name, count: 3 }]]).toContainEqual(resumeAfter(1000))
  })

  test('the receiver sees a gap with the exact count if the sender leaves [slow]', () => {
    const { cluster, d, resumeAfter } = broadcastDuringPause()
    cluster.leave('d')
    expect(resumeAfter(5000)).toEqual([{ peer: d.name, count: 3 }])
  })

  test('the receiver sees a gap with an unknown count if the sender crashes', () => {
    const { cluster, d, resumeAfter } = broadcastDuringPause()
    cluster.crash('d')
    expect(resumeAfter(5000)).toEqual([possibleGap(d.name)])
  })

  test('the receiver sees a gap from an unknown peer if the sender has left and been forgotten [slow]', () => {
    const { cluster, resumeAfter } = broadcastDuringPause()
    cluster.leave('d')
    expect(resumeAfter(70_000)).toEqual([possibleGap(undefined)])
  })
})

describe('if a sender starts, broadcasts and crashes while the receiver is cut off,', () => {
  const receivedAfter = (outageMs: number, pauseMs = 0, seed = 7): unknown[] => {
    const { cluster, a, b } = startThree({}, { seed, link: { latencyMs: 80 } })
    cluster.network.partition(['b'])
    if (pauseMs > 0) {
      cluster.pause('b')
      cluster.scheduler.schedule(() => cluster.resume('b'), pauseMs)
    }
    cluster.start('d', { seeds: ['a'] })
    attach(cluster, 'd').broadcast('x', 0)
    const sentMs = cluster.runUntil(() => a.received.includes(0), 10_000)!
    cluster.crash('d')
    cluster.advanceBy(outageMs - sentMs)
    b.received.length = 0
    cluster.network.heal()
    cluster.advanceBy(35_000)
    return b.received
  }

  // In about four histories in ten, the receiver first hears of the sender after its peers have recovered.
  test('the receiver sees a gap from that sender after a short outage [slow]', () => {
    for (let seed = 1; seed <= 10; seed++) expect(receivedAfter(25_000, 0, seed)).toEqual([possibleGap('d:7000')])
  })

  // The receiver takes 9.5 s to declare its peers failed.
  test.each([33_000, 45_000])('it sees a gap from each peer that returns after %i ms [slow]', (outageMs) => {
    expect(receivedAfter(outageMs)).toEqual(expect.arrayContaining([possibleGap('a:7000'), possibleGap('c:7000')]))
  })

  test.each([10_000, 20_000])('a pause of %i ms counts as part of the outage [slow]', (pauseMs) => {
    expect(receivedAfter(36_000, pauseMs)).toEqual(
      expect.arrayContaining([possibleGap('a:7000'), possibleGap('c:7000')]),
    )
  })
})

describe('if a short pause hides part of a partition of just over 30 s,', () => {
  test.each([
    ['the receiver never declares a failure', { pauseAtMs: 5000, pauseMs: 23_000, partitionAtMs: 0 }],
    ['it reads queued heartbeats when it resumes', { pauseAtMs: 0, pauseMs: 12_000, partitionAtMs: 2000 }],
  ])('a sender that came and went causes a gap even if %s [slow]', (_, { pauseAtMs, pauseMs, partitionAtMs }) => {
    const { cluster, a, b } = startThree()
    cluster.scheduler.schedule(() => cluster.pause('b'), pauseAtMs)
    cluster.scheduler.schedule(() => cluster.resume('b'), pauseAtMs + pauseMs)
    cluster.advanceBy(partitionAtMs)
    cluster.network.partition(['b'])
    cluster.start('d', { seeds: ['a'] })
    attach(cluster, 'd').broadcast('x', 0)
    const sentMs = cluster.runUntil(() => a.received.includes(0), 10_000)!
    void cluster.gossip('d').leave({ timeoutMs: 0 })
    cluster.advanceBy(31_000 - sentMs)
    cluster.network.heal()
    cluster.advanceBy(35_000)
    expect(b.received).toContainEqual(possibleGap(expect.any(String) as string))
  })
})

describe("if the receiver's machine is suspended while a sender comes and goes,", () => {
  test.each([
    ['the suspend alone is long enough to miss it', { suspendAtMs: 0, suspendMs: 70_000, outageMs: 70_000 }],
    ['the suspend hides part of a partition', { suspendAtMs: 5000, suspendMs: 23_000, outageMs: 33_000 }],
  ])('it sees a gap if %s [slow]', (_, { suspendAtMs, suspendMs, outageMs }) => {
    const { cluster, a, b } = startThree()
    cluster.network.partition(['b'])
    cluster.scheduler.schedule(() => cluster.scheduler.schedule(suspend(cluster, 'b'), suspendMs), suspendAtMs)
    cluster.start('d', { seeds: ['a'] })
    attach(cluster, 'd').broadcast('x', 0)
    const sentMs = cluster.runUntil(() => a.received.includes(0), 10_000)!
    void cluster.gossip('d').leave({ timeoutMs: 0 })
    cluster.advanceBy(outageMs - sentMs)
    cluster.network.heal()
    cluster.advanceBy(35_000)
    expect(b.received).toContainEqual(expect.objectContaining({ count: undefined }))
  })
})

test('a suspend counts toward how long a failed peer was away [slow]', () => {
  const { cluster, a, b } = startThree()
  cluster.network.partition(['a'])
  cluster.advanceBy(12_000)
  cluster.time('b').skip(20_000)
  cluster.network.heal()
  cluster.advanceBy(20_000)
  expect(b.received).toEqual([possibleGap(a.name)])
})

test('neither a short suspend nor a clock correction causes a gap [slow]', () => {
  const { cluster, b } = startThree()
  const resume = suspend(cluster, 'b')
  cluster.advanceBy(12_000)
  resume()
  cluster.advanceBy(5000)
  cluster.time('b').step(3_600_000)
  cluster.advanceBy(40_000)
  expect(b.received).toEqual([])
})

test.each([3000, 12_000, 22_000])('a pause of %i ms alone causes no gap [slow]', (pauseMs) => {
  const { cluster, b } = startThree()
  cluster.pause('b')
  cluster.advanceBy(pauseMs)
  cluster.resume('b')
  cluster.advanceBy(60_000)
  expect(b.received).toEqual([])
})

describe.each([
  { failedGraceMs: 1000 },
  { failedGraceMs: 2500 },
  { failedGraceMs: 20_000, heartbeatIntervalMs: 10_000, roundIntervalMs: 10_000 },
])('if failed peers are forgotten within a few heartbeats (%j),', (tuning) => {
  test('a heartbeat causes no gap, even if it is slightly late', () => {
    const { cluster, a, b } = startThree({}, { options: { tuning } })
    for (let i = 0; i < 70; i++) {
      cluster.pause('b')
      cluster.advanceBy(100)
      cluster.resume('b')
      cluster.advanceBy(70)
    }
    a.broadcast('x', 0)
    cluster.advanceBy(1000)
    expect(b.received).toEqual([0])
  })

  test('a pause that could hide a sender causes one gap', () => {
    const { cluster, b } = startThree({}, { options: { tuning } })
    cluster.pause('b')
    cluster.advanceBy(tuning.failedGraceMs / 2)
    cluster.resume('b')
    cluster.advanceBy(2 * tuning.failedGraceMs)
    expect(b.received.filter((gap) => (gap as { peer?: string }).peer === undefined)).toEqual([possibleGap(undefined)])
  })
})

test.each([{ failedGraceMs: 10_000 }, { failedGraceMs: 30_000, heartbeatIntervalMs: 3000 }])(
  'an idle cluster tuned with %j has no gaps [slow]',
  (tuning) => {
    const cluster = new SimulatedCluster({ seed: 7, link: { latencyMs: 1 }, options: { tuning } })
    cluster.startMany(numbers(30).map((i) => `n${i}`))
    const members = cluster.names.map((host) => attach(cluster, host))
    cluster.advanceBy(40_000)
    expect(members.flatMap(({ received }) => received)).toEqual([])
  },
)

test("a sender that calls close() tells the receiver how many broadcasts it couldn't deliver", () => {
  const { cluster, a, b } = startThree()
  cluster.network.partition(['b'])
  cluster.advanceBy(8000)
  for (const i of numbers(2)) a.broadcast('x', i)
  void a.close()
  cluster.advanceBy(1000)
  cluster.network.heal()
  cluster.advanceBy(10_000)
  expect(b.received).toEqual([{ peer: a.name, count: 2 }])
})

test("a sender that called close() before the receiver started doesn't cause a gap when it leaves", () => {
  const { cluster, a } = startThree()
  a.broadcast('x', 1)
  void a.close()
  cluster.advanceBy(1000)
  cluster.start('d')
  const d = attach(cluster, 'd')
  cluster.advanceBy(3000)
  cluster.leave('a')
  cluster.advanceBy(5000)
  expect([d.received, d.diagnostics]).toEqual([[], []])
})

test('a gap is still reported if the sender reopens and closes messaging before the receiver learns of the gap [slow]', () => {
  const { cluster, a, b } = startThree()
  cluster.network.partition(['b'])
  cluster.advanceBy(8000)
  a.broadcast('x', 1)
  void a.close()
  cluster.advanceBy(1000)
  cluster.network.heal()
  cluster.advanceBy(2500)
  expect(b.received).toEqual([])
  void attach(cluster, 'a').close()
  cluster.advanceBy(10_000)
  expect(b.received).toEqual([{ peer: a.name, count: 1 }])
})

test('a sender that restarts without leaving causes one gap and no diagnostic [slow]', () => {
  const { cluster, a, b } = startThree()
  cluster.restart('a')
  attach(cluster, 'a')
  cluster.advanceBy(40_000)
  expect([b.received, b.diagnostics]).toEqual([[possibleGap(a.name)], []])
})

test('a failed peer causes one gap after 25 s, and another when it returns [slow]', () => {
  const { cluster, a, b } = startThree()
  cluster.network.partition(['a'])
  cluster.advanceBy(25_000)
  expect(b.received).toEqual([])
  cluster.advanceBy(10_000)
  expect(b.received).toEqual([possibleGap(a.name)])
  cluster.network.heal()
  cluster.advanceBy(10_000)
  expect(b.received).toEqual([possibleGap(a.name), possibleGap(a.name)])
})

test("a forgotten peer causes another gap when it returns, but a new process with its name doesn't [slow]", () => {
  const { cluster, a, b, c } = startThree({}, { options: { tuning: { failedGraceMs: 60_000 } } })
  // Use a peer that has never broadcast, because a broadcaster would reveal the loss anyway.
  cluster.start('d')
  const d = attach(cluster, 'd')
  cluster.advanceBy(5000)
  cluster.crash('c')
  cluster.network.partition(['d'])
  cluster.advanceBy(40_000)
  expect(b.received.splice(0)).toHaveLength(2)
  d.send(b.name, 'x', 1)
  cluster.advanceBy(60_000)
  expect([[...cluster.gossip('b').peers.keys()], b.received]).toEqual([[a.name], []])
  cluster.network.heal()
  cluster.restart('c')
  cluster.advanceBy(30_000)
  expect(cluster.gossip('b').peers.has(c.name)).toBe(true)
  expect(b.received).toEqual([possibleGap(d.name)])
})

describe('a peer that crashes and never returns', () => {
  const graceMs = 120_000

  test("causes one gap, with no second one when it's forgotten [slow]", () => {
    const { cluster, a, b } = startThree({}, { options: { tuning: { failedGraceMs: graceMs } } })
    cluster.crash('a')
    cluster.advanceBy(graceMs + 20_000)
    expect(cluster.gossip('b').peers.has(a.name)).toBe(false)
    expect(b.received).toEqual([possibleGap(a.name)])
  })

  test("still causes a gap if it's forgotten early to make room for another peer [slow]", () => {
    const { cluster, a, b } = startThree({}, { options: { limits: { maxPeers: 2 } } })
    cluster.crash('a')
    cluster.advanceBy(8000)
    cluster.start('d', { seeds: ['b'] })
    cluster.advanceBy(8000)
    expect(cluster.gossip('b').peers.has(a.name)).toBe(false)
    cluster.advanceBy(30_000)
    expect(b.received).toEqual([possibleGap(a.name)])
  })

  test("appears on lost$ for every broadcast until it's forgotten [slow]", () => {
    const { cluster, a, b } = startThree({}, { options: { tuning: { failedGraceMs: graceMs } } })
    cluster.crash('a')
    for (const waitMs of [10_000, graceMs - 15_000, 20_000]) {
      cluster.advanceBy(waitMs)
      b.broadcast('x', 0)
    }
    cluster.advanceBy(60_000)
    expect(b.lost).toMatchObject([
      { peer: a.name, reason: 'unreachable' },
      { peer: a.name, reason: 'gone' },
    ])
  })
})

test('idle senders cause no gaps after 1,000 other endpoints come and go, even when they leave [slow]', () => {
  const { cluster, a, b, c } = startThree()
  cluster.start('d')
  const passEndpoints = (count: number): void => {
    for (let i = 0; i < count; i++) {
      const visitor = attach(cluster, 'd')
      visitor.send(b.name, 'hello', i)
      cluster.advanceBy(20)
      void visitor.close()
      cluster.advanceBy(80)
    }
  }
  cluster.advanceBy(15_000) // lets the senders' connections close
  passEndpoints(1010)
  a.broadcast('x', 1)
  cluster.leave('c')
  passEndpoints(50)
  cluster.advanceBy(5000)
  expect(cluster.gossip('b').peers.get(c.name)?.status).toBe('left')
  expect(b.received.filter((one) => !JSON.stringify(one).includes('d:7000'))).toEqual([1])
})

test("a cluster's only seed doesn't report the broadcasts from before its restart as missed", async () => {
  const cluster = new SimulatedCluster()
  const start = (host: string) => {
    cluster.start(host, { seeds: ['seed'] })
    return attach(cluster, host)
  }
  start('seed')
  const sender = start('sender')
  cluster.advanceBy(5000)
  sender.broadcast('x', 'old')
  cluster.advanceBy(1000)
  await cluster.settle(cluster.gossip('seed').leave())
  const seed = start('seed')
  await cluster.settle(seed.ready())
  sender.broadcast('x', 'new')
  cluster.advanceBy(10_000)
  expect([seed.received, seed.diagnostics]).toEqual([['new'], []])
})
