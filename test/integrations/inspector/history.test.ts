import * as fc from 'fast-check'
import * as t from 'io-ts'
import { NEVER, take, throwError } from 'rxjs'
import { labelsOf } from '../../../src/integrations/inspector/dashboard/labels.js'
import { History } from '../../../src/integrations/inspector/history.js'
import { EventLog } from '../../../src/integrations/inspector/logs.js'
import {
  addSample,
  emptySeries,
  type HistoryMessage,
  type Sample,
} from '../../../src/integrations/inspector/message.js'
import { diagnosticKinds } from '../../../src/gossip/node/contract/diagnostic.js'
import { nodeMetrics } from '../../../src/integrations/metrics/node-metrics.js'
import { createJobs } from '../../../src/features/jobs/index.js'
import { createMessages } from '../../../src/features/messages/index.js'
import { createSharedMap } from '../../../src/features/shared-map/index.js'
import { SimulatedCluster } from '../../../src/tools/testing/index.js'

/** Subscribes as a dashboard would, and returns an array that collects the messages. */
const open = (history: History): HistoryMessage[] => {
  const messages: HistoryMessage[] = []
  history.messages$.subscribe((message) => messages.push(message))
  return messages
}
const snapshotOf = (history: History): HistoryMessage => open(history)[0]!

const inspected = () => {
  const cluster = new SimulatedCluster({ encode: true })
  const [ada, bob] = ['ada', 'bob'].map((name) => cluster.start(name, { options: { name } }))
  const jobs = createJobs(ada!)
  const history = new History(ada!, { jobs })
  cluster.advanceBy(3000)
  return { cluster, ada: ada!, bob: bob!, jobs, history, reporter: ada!.namespace('test') }
}

describe("the inspector's History", () => {
  it('shows the evidence, phi and member count for a failure that ended before the dashboard was opened', () => {
    const { cluster, history } = inspected()
    cluster.pause('bob')
    cluster.advanceBy(15_000)
    cluster.resume('bob')
    cluster.advanceBy(5000)
    const { node, events, series } = snapshotOf(history)
    expect(node).toMatchObject({
      cluster: 'simulation',
      name: 'ada',
      suspectPhi: 3,
      phi: [['bob', expect.any(Number)]],
    })
    expect(events.set.filter(({ peer }) => peer === 'bob')).toMatchObject([
      { kind: 'joined' },
      { kind: 'failed', text: expect.stringContaining('did not answer probes from ada') as string },
      { kind: 'recovered' },
    ])
    const [day] = series!['24h']
    expect(day).toMatchObject({ alive: 1, durationMs: 23_000, sent: cluster.gossip('ada').traffic.sent.messages })
    expect(day!.phi[0]![1]).toBeGreaterThan(3)
  })

  it('groups expiries by member, leaving out deletions and namespaced keys', () => {
    const { cluster, ada, bob, history } = inspected()
    for (const node of [ada, bob]) {
      for (const i of [1, 2, 3, 4, 5]) node.set(`lease:${i}`, i, { ttlMs: 1000 + 100 * i })
      node.namespace('feature').set('secret', 1, { ttlMs: 2000 })
    }
    cluster.advanceBy(500)
    for (const node of [ada, bob]) node.delete('lease:5')
    cluster.advanceBy(3000)
    const group = { keys: ['lease:2', 'lease:3', 'lease:4'], repeated: { times: 4 } }
    expect(snapshotOf(history).events.set.filter(({ kind }) => kind === 'expired')).toMatchObject([
      { peer: 'ada', ...group },
      { peer: 'bob', ...group },
    ])
  })

  it('keeps the last 300 groups of expiries', () => {
    const log = new EventLog()
    for (let hour = 0; hour < 400; hour++) log.addExpiry('bob', 'lease', hour * 3_600_000)
    expect(log.all).toHaveLength(300)
  })

  it("still groups a member's expiries when the log is already full of other members' groups", () => {
    const log = new EventLog()
    for (let i = 0; i <= 300; i++) log.addExpiry(`n${i}`, 'lease', 0)
    log.addExpiry('n300', 'lock', 1000)
    expect([log.all.length, log.all.at(-1)]).toMatchObject([300, { peer: 'n300', keys: ['lease', 'lock'] }])
  })

  it("counts the application's requests by result, ignoring namespaced and cancelled ones", () => {
    const { cluster, ada, bob, history } = inspected()
    const asking = createMessages(ada)
    const answering = createMessages(bob)
    answering.answer('price', () => 19)
    answering.answer('slow', () => NEVER)
    const error = () => undefined
    asking.request('bob', 'price', 1).pipe(take(1)).subscribe()
    asking.requestAny('price', 1).subscribe()
    asking.request('bob', 'slow', 1, { timeoutMs: 500 }).subscribe({ error })
    asking.request('bob', 'slow', 1).subscribe().unsubscribe()
    asking.stream('bob', 'unknown', 1).subscribe({ error })
    createMessages(ada, { namespace: 'library' }).request('eve', 'price', 1).subscribe({ error })
    cluster.advanceBy(15_000)
    expect(snapshotOf(history).series!['24h'][0]!.requests).toEqual({ OK: 2, TIMEOUT: 1, NO_HANDLER: 1 })
    const metric = nodeMetrics(ada).metrics.find(({ name }) => name === 'grapevine.requests')!
    expect(metric.read()).toContainEqual({ attributes: { result: 'TIMEOUT' }, value: 1 })
  })

  it('shows the members that own keys', () => {
    const { cluster, history } = inspected()
    cluster.advanceBy(2000)
    expect(snapshotOf(history).node.owners.map(({ names }) => names.toSorted())).toEqual([['ada', 'bob']])
  })

  it("logs an event when a peer leaves, but not when it's forgotten", () => {
    const { cluster, ada, bob, history } = inspected()
    void bob.leave()
    expect(cluster.runUntil(() => ada.peers.size === 0, 3_600_000, 5000)).toBeDefined()
    expect(snapshotOf(history).events.set.map(({ kind }) => kind)).toEqual(['joined', 'left'])
  })

  it('includes a failure that happened before the inspector started', () => {
    const { cluster, ada } = inspected()
    cluster.crash('bob')
    cluster.advanceBy(5000)
    expect(snapshotOf(new History(ada, {})).events.set).toMatchObject([{ kind: 'failed', peer: 'bob' }])
  })

  it('can be created before the node starts, and then records its status change', () => {
    const cluster = new SimulatedCluster()
    const history = new History(cluster.prepare('ada'), {})
    cluster.advanceBy(1000)
    expect(snapshotOf(history).node).toMatchObject({ name: undefined, status: 'idle' })
    cluster.run('ada')
    cluster.advanceBy(1000)
    expect(snapshotOf(history).events.set.map(({ text }) => text)).toEqual(['ready'])
  })

  it('identifies the peer that is causing replication lag', () => {
    const cluster = new SimulatedCluster()
    const ada = cluster.start('ada', { options: { limits: { maxStateBytes: 1024 } } })
    cluster.start('bob').set('large', 'x'.repeat(4000))
    const history = new History(ada, {})
    cluster.advanceBy(10_000)
    const { node, series } = snapshotOf(history)
    expect(node.lagMs).toEqual([['bob:7000', ada.stats.replicationLagMs]])
    expect(series!['24h'][0]!.lagMs[0]![1]).toBeGreaterThan(5000)
  })

  it("counts dropped writes and names each one's limit, without showing keys or values", () => {
    const cluster = new SimulatedCluster()
    const ada = cluster.start('ada', { options: { limits: { maxKeysPerPeer: 1 } } })
    ada.diagnostics$.subscribe()
    const history = new History(ada, {})
    const metric = nodeMetrics(ada).metrics.find(({ name }) => name === 'grapevine.dropped_writes')!
    const values = [1, 2, 3, 'secret'.repeat(2000), { secret: NaN }]
    values.forEach((value, i) => ada.sink(`secret-${i}`).next(value))
    cluster.advanceBy(1000)
    const message = snapshotOf(history)
    expect(message.events.set.map(({ text }) => text?.replace('; its log has the details', ''))).toEqual([
      "a sink dropped a write that would exceed this node's share of limits.maxKeysPerPeer = 1",
      'a sink dropped a write that would exceed limits.maxEntryBytes = 8192',
      'a sink on this node dropped an invalid write',
    ])
    expect(JSON.stringify(message)).not.toContain('secret')
    expect(message.series!['5m']).toMatchObject([{ droppedWrites: 4 }])
    expect(message.node.shares.keys).toEqual({ namespace: undefined, used: 1, max: 1 })
    expect(Object.fromEntries(metric.read().map(({ attributes, value }) => [attributes['limit'], value]))).toEqual({
      maxKeyBytes: 0,
      maxEntryBytes: 1,
      maxKeysPerPeer: 2,
      maxStateBytes: 0,
      none: 1,
    })
  })

  it('merges a repeated diagnostic into one entry, and sends only the changes to an open dashboard', () => {
    const { cluster, history, reporter } = inspected()
    const messages = open(history)
    for (const count of [5, 7]) {
      reporter.report({ kind: 'messages-lost', peer: 'bob', count, message: `lost ${count}` })
      cluster.advanceBy(1000)
    }
    cluster.advanceBy(1000)
    expect(messages.slice(1)).toMatchObject([
      { sample: { lost: 5 }, events: { set: [{ text: 'lost 5', severity: 'warning' }] } },
      { sample: { lost: 7 }, events: { set: [{ text: 'lost 7', repeated: { times: 2 }, lostMessages: 12 }] } },
      { sample: { lost: 0 }, events: { set: [] } },
    ])
    expect(messages[2]!.events.set[0]!.id).toBe(messages[1]!.events.set[0]!.id)
  })

  it('stays small during a flood of diagnostics, without dropping an earlier failure event [slow]', () => {
    const { cluster, history, reporter } = inspected()
    cluster.crash('bob')
    cluster.advanceBy(5000)
    const messages = open(history)
    for (let i = 0; i < 2000; i++) {
      reporter.report({ kind: 'transport', address: `10.0.0.1:${i}`, message: 'x'.repeat(5000) })
      if (i % 1000 === 999) cluster.advanceBy(1000)
    }
    const { events } = snapshotOf(history)
    expect(events.set.filter(({ kind }) => kind === 'failed')).toHaveLength(1)
    expect(events.set.filter(({ kind }) => kind === 'transport')).toHaveLength(30)
    expect(JSON.stringify(events).length).toBeLessThan(40_000)
    expect(messages.at(-1)!.events.deleted).toHaveLength(30)
  })

  it('redacts shared map keys and job errors from diagnostics', () => {
    const { cluster, ada, bob, jobs, history } = inspected()
    const reported: string[] = []
    ada.diagnostics$.subscribe(({ message }) => reported.push(message))
    createSharedMap(ada, 'sessions', { schema: t.number })
    createSharedMap(bob, 'sessions').set('secret-session', 'text')
    jobs.schedule('report', '*/2 * * * * *', () => {
      throw new Error('secret-password')
    })
    cluster.advanceBy(3000)
    expect(reported.join()).toMatch(/secret-session.*secret-password/s)
    const { events } = snapshotOf(history)
    expect(events.set.map(({ kind }) => kind)).toEqual(expect.arrayContaining(['value-refused', 'job-failed']))
    expect(JSON.stringify(events)).not.toContain('secret')
  })

  it("redacts the error when an integration can't send a packet, but still counts the loss", () => {
    const { ada, history } = inspected()
    ada.namespace('adapter').report({ kind: 'messages-lost', count: 1, message: 'property "secret" is circular' })
    expect(snapshotOf(history).events.set.find(({ kind }) => kind === 'messages-lost')).toMatchObject({
      text: 'this node could not send a packet; its log has the details',
      lostMessages: 1,
    })
  })

  it('redacts errors from the "seeds" and "admit" options, since they may contain credentials', () => {
    const { cluster } = inspected()
    const error = new Error('https://user:secret@registry')
    const admit = (): never => {
      throw error
    }
    const eve = cluster.start('eve', { options: { seeds: throwError(() => error), admit } })
    const history = new History(eve, {})
    const reported: string[] = []
    eve.diagnostics$.subscribe(({ kind, message }) => message.includes('secret') && reported.push(kind))
    cluster.start('dan', { seeds: ['eve'] })
    cluster.advanceBy(65_000)
    expect(reported).toEqual(expect.arrayContaining(['seeds', 'not-admitted']))
    expect(JSON.stringify(snapshotOf(history).events)).not.toContain('secret')
  })

  it('keeps the last ten runs and the last failure of a job that runs on another node [slow]', () => {
    const { cluster, bob, history } = inspected()
    let runs = 0
    createJobs(bob).schedule('report', '* * * * * *', () => {
      if (++runs === 1) throw new Error('no paper')
    })
    cluster.advanceBy(13_900)
    expect(snapshotOf(history).jobs.set).toMatchObject([
      {
        name: 'report',
        runs: Array<object>(10).fill({ node: 'bob', state: 'completed' }),
        lastFailure: { error: 'Error: no paper' },
        nextRunAt: Date.UTC(2026, 0, 1, 0, 0, 17),
      },
    ])
  })

  it('shows a job attempt as interrupted if its node crashed', () => {
    const { cluster, bob, jobs, history } = inspected()
    createJobs(bob)
      .once('import', () => NEVER)
      .catch(() => undefined)
    cluster.advanceBy(2000)
    void jobs.once('import', () => undefined)
    cluster.crash('bob')
    cluster.advanceBy(8000)
    expect(snapshotOf(history).jobs.set[0]!.runs).toMatchObject([
      { node: 'bob', attempt: 1, state: 'interrupted' },
      { node: 'ada', attempt: 2, state: 'completed' },
    ])
  })
})

test('a redacted diagnostic never includes its original message', () => {
  const sentences = Object.entries(diagnosticKinds).flatMap(([kind, { redacted }]) =>
    redacted ? [redacted({ kind, message: 'secret' })] : [],
  )
  expect(sentences).toContain('a peer published a value that fails validation on this node')
  expect(sentences.join()).not.toContain('secret')
})

test('addSample keeps a brief peak for a day, using at most 300 samples of 8 peers each', () => {
  const quiet = { durationMs: 60_000, lagMs: [], alive: 9, waitingKeys: 0, sent: 1, received: 1, lost: 0, missed: 0 }
  const sampleAt = (minute: number): Sample => ({
    ...quiet,
    at: minute * 60_000,
    pauseMs: 0,
    droppedWrites: 1,
    relayed: 0,
    requests: { OK: 1 },
    phi: [0, 1, 2].map((i) => [`pod-${minute}-${i}`, minute === 600 ? 20 : 1]),
  })
  const series = Array.from({ length: 30 * 60 }, (_, minute) => sampleAt(minute)).reduce(addSample, emptySeries)
  expect(Object.values(series).map(({ length }) => length)).toEqual([300, 300, 300])
  expect(Math.max(...series['24h'].map(({ phi }) => phi.length))).toBe(8)
  expect(series['24h'].filter((sample) => sample.droppedWrites !== sample.sent)).toEqual([])
  expect(series['24h'].flatMap(({ phi }) => phi)).toContainEqual(['pod-600-0', 20])
})

describe('labelsOf', () => {
  it.each([
    ['orders-7d9f8c6b5-x2k4p', 'orders…x2k4p'],
    ['orders-7d9f8c6b5-x2k4p:9000', 'orders…x2k4p:9000'],
    ['payment-gateway-worker-7d9f8c6b5-x2k4p', 'payment-gateway-worker…x2k4p'],
    ['web-0', 'web-0'],
    ['web-0.web.shop.svc.cluster.local', 'web-0'],
    ['customer-notification-dispatcher-12', 'customer-not…ion-dispatcher-12'],
    ['ip-10-0-3-17.ec2.internal', 'ip-10-0-3-17'],
    ['192.168.100.200:49152', '192.168.100.200:49152'],
    ['api-3f2a9c1e-8b7d-4e6f-a5c4-1d2e3f4a5b6c', 'api-3f2a9c1e…'],
  ])('labels %s as %s', (name, label) => {
    expect(labelsOf([name]).get(name)).toBe(label)
  })

  it('omits the port if all nodes use the same one', () => {
    expect([...labelsOf(['10.0.3.17:9000', '10.0.3.18:9000']).values()]).toEqual(['10.0.3.17', '10.0.3.18'])
  })

  it('gives every node a unique label', async () => {
    const parts = fc.constantFrom(
      'web',
      '-0',
      '-7d9f8c6b5',
      '-6c8b7d9f4',
      '-x2k4p',
      '.eu.internal',
      '.us.internal',
      ':9000',
    )
    const names = fc.uniqueArray(fc.array(parts, { minLength: 1, maxLength: 5 }).map((each) => each.join('')))
    await fc.assert(fc.property(names, (all) => new Set(labelsOf(all).values()).size === all.length))
  })
})
