import { BehaviorSubject, EMPTY, Observable, of, Subject, throwError } from 'rxjs'
import { record, VirtualCluster } from '../../support/virtual-cluster.js'

let cluster: VirtualCluster
beforeEach(() => (cluster = new VirtualCluster()))
afterEach(() => cluster.stop())

/** Starts a node, and records its diagnostics and the addresses that it contacts. */
const start = async (...args: Parameters<VirtualCluster['make']>) => {
  const node = cluster.make(...args)
  const diagnostics = record(node.diagnostics$, ({ kind, message }) => `${kind}: ${message}`)
  const contacts = record(node.rounds$, (round) => round.contacts.map(({ address }) => address.host))
  await cluster.until(node.start())
  return { node, diagnostics, contacts }
}

describe('a range of ports as a seed', () => {
  test('nodes on one host find each other, and do not report the unused ports', async () => {
    const all = []
    for (const port of ['9003', '9007', '9015'])
      all.push(await start(port, { host: 'pm2', port, seeds: 'pm2:9000-9015' }))
    cluster.run(300_000)
    expect(all.map(({ node }) => node.peers.size)).toEqual([2, 2, 2])
    expect(all.flatMap(({ diagnostics }) => diagnostics)).toEqual([])
  })

  test('a node that finds no peer reports the silent ports', async () => {
    const { diagnostics } = await start('a', { seeds: 'b:9000-9001' })
    cluster.run(30_000)
    expect(diagnostics).toContainEqual(expect.stringContaining('the seed b:9001 does not answer'))
  })
})

describe('an Observable of seeds', () => {
  test.each([false, true])(
    'a node (observer: %p) stays joining until the first list, and then joins',
    async (observer) => {
      await start('a')
      const seeds = new Subject<string[]>()
      const { node } = await start('b', { seeds, observer })
      cluster.run(30_000)
      expect(node.status.kind).toBe('joining')
      seeds.next(['a:9000'])
      cluster.run(2000)
      expect([node.status.kind, ...node.peers.keys()]).toEqual(['joined', 'a'])
    },
  )

  test.each(['', 'a:9000'])('the node a founds a cluster if the list is %j', async (list) => {
    const { node } = await start('a', { seeds: of(list) })
    expect(node.status.kind).toBe('joined')
  })

  test('a new list replaces the old seeds, and keeps the peers', async () => {
    await Promise.all([start('a'), start('c')])
    const seeds = new BehaviorSubject('a:9000,gone:9000')
    const { node, contacts } = await start('b', { seeds })
    cluster.run(30_000)
    expect(contacts.splice(0).flat()).toContain('gone')
    seeds.next('c:9000')
    cluster.run(30_000)
    expect(contacts.flat()).not.toContain('gone')
    expect([...node.members.values()].map(({ name, status }) => `${name} ${status}`)).toEqual([
      'a alive',
      'b alive',
      'c alive',
    ])
  })

  test('a silent seed is reported once, although the stream repeats its list', async () => {
    const seeds = new Subject<string>()
    const { diagnostics } = await start('a', { seeds })
    for (let i = 0; i < 60; i++) {
      seeds.next('gone:9000')
      cluster.run(1000)
    }
    expect(diagnostics).toEqual([
      expect.stringContaining('the seed gone:9000 does not answer'),
      expect.stringContaining('not-joined'),
    ])
  })

  test('an invalid list is reported, and the earlier seeds stay in use', async () => {
    const { node, diagnostics } = await start('b', { seeds: of(['a:9000'], ['a']) })
    await start('a')
    cluster.run(5000)
    expect(diagnostics).toEqual([expect.stringContaining('seeds: option "seeds": "a" is not "host:port"')])
    expect([...node.peers.keys()]).toEqual(['a'])
  })

  test.each([
    ['fails', throwError(() => new Error('no DNS')), /^seeds: .*no DNS/],
    ['completes without a list', EMPTY, /^seeds: .*without a list/],
    ['gives a loopback node a remote seed', of('10.0.0.1:9000'), /^seeds: .*"host"/],
  ])('a stream that %s is reported, and the node founds no cluster', async (_, seeds, message) => {
    const { node, diagnostics } = await start('a', { seeds, host: '127.0.0.1' })
    expect([node.status.kind, ...diagnostics]).toEqual(['joining', expect.stringMatching(message)])
  })

  test('stop unsubscribes, and reports a teardown that throws', async () => {
    const seeds = new Observable<string>(() => () => {
      throw new Error('broken teardown')
    })
    const { node, diagnostics } = await start('a', { seeds })
    await node.stop()
    expect(diagnostics).toEqual([expect.stringContaining('broken teardown')])
  })
})
