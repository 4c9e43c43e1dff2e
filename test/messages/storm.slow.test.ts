// Accounts for every message, request and stream through random faults. MESSAGE_STORMS sets the number of seeds.
import { SimulatedCluster } from 'grapevine-rx/testing'
import { BehaviorSubject, defer, endWith, finalize, interval, map, take, timer } from 'rxjs'
import { generateKey } from '../../src/network/security/key.js'
import { attach, numbers, outcomeOf, startThree } from './simulated.js'

const hosts = ['a', 'b', 'c', 'd']
const seeds = numbers(Number(process.env['MESSAGE_STORMS'] ?? 4))
const [phases, messagesPerPhase, streamLength] = [8, 60, 10]

/** Each message has its number as its topic, by which `lost$` identifies it. */
const startProcess = async (cluster: SimulatedCluster, host: string, maxQueuedBytes: number | undefined) => {
  const member = await attach(cluster, host, { maxQueuedBytes })
  const time = cluster.time(host)
  const process = {
    ...member,
    host,
    log: [] as { peer: string; id: number | 'missed' }[],
    asked: [] as number[],
    openStreams: 0,
  }
  for (const id of numbers(phases * messagesPerPhase))
    member.of$(String(id)).subscribe(({ peer }) => process.log.push({ peer, id }))
  member.gaps$.subscribe(({ peer, count }) => numbers(count).forEach(() => process.log.push({ peer, id: 'missed' })))
  member.answer('echo', (id: number) => {
    process.asked.push(id)
    return timer(id % 4 === 0 ? 2000 : 0, time).pipe(map(() => id))
  })
  member.answerStream('count', (length: number | null) =>
    defer(() => {
      process.openStreams += 1
      return interval(1000, time).pipe(
        take(length ?? Infinity),
        finalize(() => (process.openStreams -= 1)),
      )
    }),
  )
  return process
}

type Process = Awaited<ReturnType<typeof startProcess>>

/** A mild storm stays within the promise of delivery. A harsh one has long faults, small queues, and replaces the process `d`. */
const runStorm = async (seed: number, isHarsh: boolean) => {
  const keys = new BehaviorSubject([generateKey()])
  const cluster = new SimulatedCluster({ seed, link: { latencyMs: 3 }, options: { encryptionKeys: keys } })
  const pick = <T>(items: readonly T[]): T => items[Math.floor(cluster.random() * items.length)]!
  const start = (host: string) => startProcess(cluster, host, isHarsh ? 8192 : undefined)
  cluster.startMany(hosts, { seeds: hosts })
  const running = await Promise.all(hosts.map(start))
  const all = [...running]
  const sent: { id: number; from: Process; to: Process }[] = []
  const requests = new Map<number, unknown[]>()
  const streams: unknown[][] = []
  const faults: readonly ((host: string) => void)[] = [
    (host) => cluster.network.partition([host]),
    (host) => cluster.network.cut(host, pick(hosts)),
    (host) => cluster.pause(host),
    () => keys.next([generateKey(), ...keys.value.slice(0, 2)]),
  ]
  const act = (id: number, from: Process, to: Process): void => {
    const value = Buffer.alloc(pick([0, 2000]))
    const isBroadcast = pick([true, false])
    if (isBroadcast) from.broadcast(String(id), value)
    else from.send(to.name, String(id), value)
    for (const one of isBroadcast ? running.filter((other) => other !== from) : [to]) sent.push({ id, from, to: one })
    if (id % 3 === 0)
      requests.set(id, outcomeOf(pick([from.request(to.name, 'echo', id), from.requestAny('echo', id)])))
    if (id % 7 === 0) {
      const values = pick([
        from.stream(to.name, 'count', streamLength),
        from.stream(to.name, 'count', null).pipe(take(streamLength)),
      ])
      streams.push(outcomeOf(values.pipe(endWith('complete'))))
    }
  }

  for (const phase of numbers(phases)) {
    cluster.advanceBy(10_000)
    const endMs = cluster.scheduler.now() + pick(isHarsh ? [8000, 50_000, 100_000] : [1000, 8000, 30_000])
    for (const i of numbers(messagesPerPhase)) {
      if (i === 0 || i === 20) pick(faults)(pick(hosts))
      if (cluster.random() < 0.1) cluster.resetConnections(pick(hosts))
      act(phase * messagesPerPhase + i, pick(running.filter(({ host }) => !cluster.time(host).paused)), pick(running))
      cluster.advanceBy(pick([0, 0.001, 1]) * ((endMs - cluster.scheduler.now()) / 8))
    }
    cluster.scheduler.advanceTo(endMs)
    cluster.network.heal()
    for (const host of hosts) cluster.resume(host)
    if (!isHarsh || cluster.random() > 0.3) continue
    cluster[pick(['crash', 'leave'] as const)]('d')
    cluster.advanceBy(1000)
    const closed = running[3]!.close()
    cluster.advanceBy(500) // a node that still drains waits this long for its last confirmations
    await closed
    cluster.restart('d')
    all.push((running[3] = await start('d')))
  }
  cluster.advanceBy(60_000)
  return { all, sent, requests, streams }
}

const expectCallsEnded = ({ all, requests, streams }: Awaited<ReturnType<typeof runStorm>>): void => {
  const asked = all.flatMap((process) => process.asked)
  expect(asked).toEqual([...new Set(asked)])
  for (const [id, outcome] of requests)
    expect([[id], ['GONE'], ['OVERFLOW'], ['TIMEOUT'], ['NO_HANDLER']]).toContainEqual(outcome)
  for (const outcome of streams) {
    expect(['complete', 'GONE', 'OVERFLOW', 'NO_HANDLER']).toContain(outcome.at(-1))
    expect(outcome.slice(0, -1)).toEqual(numbers(outcome.at(-1) === 'complete' ? streamLength : outcome.length - 1))
  }
  expect(all.filter(({ openStreams }) => openStreams !== 0)).toEqual([])
}

const pairsOf = ({ all, sent }: Awaited<ReturnType<typeof runStorm>>) =>
  all.flatMap((from) =>
    all.map((to) => ({
      isLasting: from.host !== 'd' && to.host !== 'd',
      ids: sent.filter((one) => one.from === from && one.to === to).map(({ id }) => id),
      log: to.log.filter(({ peer }) => peer === from.name).map(({ id }) => id),
      lost: from.lost.filter(({ peer }) => peer === to.name).map(({ topic }) => Number(topic)),
    })),
  )

test.each(seeds)('through faults of up to 30 s, every message arrives once and in order, seed %i', async (seed) => {
  const storm = await runStorm(seed, false)
  for (const { ids, log, lost } of pairsOf(storm)) expect({ log, lost }).toEqual({ log: ids, lost: [] })
  expectCallsEnded(storm)
})

test.each(seeds)(
  'through longer faults and restarts, every missing message is on lost$ and gaps$, seed %i',
  async (seed) => {
    const storm = await runStorm(seed, true)
    for (const { isLasting, ids, log, lost } of pairsOf(storm)) {
      expect(ids.filter((id) => !log.includes(id) && !lost.includes(id))).toEqual([])
      expect(log.filter((id) => id !== 'missed' && ids.includes(id))).toEqual(ids.filter((id) => log.includes(id)))
      if (isLasting) expect(log).toEqual(ids.map((id) => (log.includes(id) ? id : 'missed')))
    }
    expect(storm.all.flatMap(({ lost }) => lost)).not.toEqual([])
    expectCallsEnded(storm)
  },
)

test('a stream outlasts the timeout of a request, and omits no value while its connections are reset', async () => {
  const { cluster, a, b } = await startThree()
  b.answerStream('count', () => interval(1000, cluster.scheduler))
  const outcome = outcomeOf(a.stream(b.name, 'count'))
  for (let i = 0; i < 15; i++) {
    cluster.advanceBy(1001) // a value is on its way
    cluster.resetConnections('b')
  }
  cluster.advanceBy(500)
  expect(outcome).toEqual(numbers(15))
})
