import * as t from 'io-ts'
import { first, take } from 'rxjs'
import { ValueError } from '../../../src/lib/errors.js'
import { unhandledDuring } from '../../support/unhandled.js'
import { record, VirtualCluster } from '../../support/virtual-cluster.js'

let cluster: VirtualCluster
beforeEach(() => {
  cluster = new VirtualCluster()
})
afterEach(() => cluster.stop())

describe('a subscriber that calls the node during an emission', () => {
  test('can call set, which publishes only after every subscriber has received the event', async () => {
    const { a, b } = await cluster.pair()
    const seen: string[] = []
    const answers = record(b.updates$, ({ key, value }) => [key, value])
    a.updates$.subscribe(({ key, value }) => {
      seen.push(`first ${key}`)
      a.set('echo', value!)
    })
    a.updates$.subscribe(({ key }) => seen.push(`second ${key}`))
    b.set('ping', 1)
    cluster.run(10_000)
    expect(seen).toEqual(['first ping', 'second ping'])
    expect(answers).toEqual([['echo', 1]])
  })

  test('can immediately get a value that it has just set', async () => {
    const { a, b } = await cluster.pair()
    const got = record(a.updates$, ({ value }) => {
      a.set('echo', value!)
      return a.get('echo')
    })
    b.set('ping', 1)
    cluster.run(5000)
    expect(got).toEqual([1])
  })

  test.each<[string, ('set' | 'delete')[], string[]]>([
    ['set', ['set'], ['held', 'k0', 'k1', 'k2', 'k3']],
    ['set twice', ['set', 'set'], ['held', 'k0', 'k1', 'k2', 'k3']],
  ])("can't exceed maxKeysPerPeer by calling %s for each new key", async (_, writes, published) => {
    const { a, b } = await cluster.pair({ limits: { maxKeysPerPeer: 5 } })
    a.set('held', 0)
    const refused: unknown[] = []
    a.updates$.pipe(take(1)).subscribe(() => {
      a.set('held', 1)
      for (let i = 0; i < 10; i++) {
        try {
          for (const write of writes) a[write](`k${i}`, i)
        } catch (cause) {
          refused.push(cause)
        }
      }
    })
    b.set('ping', 1)
    cluster.run(10_000)
    expect(refused).toHaveLength(6)
    for (const cause of refused) expect(cause).toBeInstanceOf(ValueError)
    expect([...b.entries('a').keys()]).toEqual(published)
    expect(() => a.set('late', 1)).toThrow(ValueError)
  })

  test('can delete a key and immediately use its slot for another', async () => {
    const { a, b } = await cluster.pair({ limits: { maxKeysPerPeer: 1 } })
    a.set('k0', 0)
    a.updates$.pipe(take(1)).subscribe(() => {
      for (let i = 1; i <= 10; i++) {
        a.delete(`k${i - 1}`)
        a.set(`k${i}`, i)
      }
    })
    b.set('ping', 1)
    cluster.run(10_000)
    expect([...b.entries('a').keys()]).toEqual(['k10'])
  })

  test('can call stop, and other subscribers still get the event before completion', async () => {
    const { a, b } = await cluster.pair()
    a.updates$.subscribe(() => void a.stop())
    const seen = record(a.updates$, ({ key }) => key)
    b.set('ping', 1)
    cluster.run(5000)
    expect(seen).toEqual(['ping', 'end'])
  })

  test('can call stop on a membership event, and failures$ still emits the failure', async () => {
    const { a, b } = await cluster.pair()
    a.membership$.subscribe(() => void a.stop())
    const failures = record(a.failures$, ({ peer }) => peer)
    await b.stop()
    cluster.run(60_000)
    expect(failures).toEqual(['b', 'end'])
  })

  test("doesn't reorder diagnostics for other subscribers, even before start", () => {
    const node = cluster.make('a', { schema: { load: t.number } })
    const load = node.sink('load')
    node.diagnostics$.pipe(take(1)).subscribe(() => {
      load.error('later')
      void node.stop()
    })
    const seen = record(node.diagnostics$, ({ message }) => /sooner|later/.exec(message)?.[0] as string)
    node.updates$.subscribe({ complete: () => seen.push('end') })
    load.next('sooner' as never)
    expect(seen).toEqual(['sooner', 'later', 'end'])
  })

  test('can call leave, and peers report the node as left, not failed', async () => {
    const { a, b } = await cluster.pair()
    const events = record(b.membership$, ({ kind, peer }) => `${kind} ${peer}`)
    a.updates$.subscribe(() => void a.leave())
    b.set('ping', 1)
    cluster.run(60_000)
    expect(events).toEqual(['left a'])
  })

  test.each<[string, (act: () => void, node: Awaited<ReturnType<VirtualCluster['start']>>) => void]>([
    ['updates$', (act, node) => node.updates$.subscribe(act)],
    ['peers$', (act, node) => node.peers$.subscribe(act)],
    ['membership$', (act, node) => node.membership$.subscribe(act)],
    ['values$', (act, node) => node.values$('ping').subscribe(act)],
    ['rounds$', (act, node) => node.rounds$.subscribe(act)],
    ['heartbeats$', (act, node) => node.heartbeats$.subscribe(act)],
    ['phi$', (act, node) => node.phi$.subscribe(act)],
  ])('can read, write and subscribe from %s without blocking or throwing [slow]', async (_, subscribe) => {
    const { a, b } = await cluster.pair()
    let calls = 0
    const reads: unknown[] = []
    const act = () => {
      if (calls === 3) return // otherwise it would keep writing forever
      calls++
      a.set('calls', calls)
      a.set('lease', calls, cluster.nowMs + 1000)
      a.delete('lease')
      reads.push(a.get('calls'), a.value('b', 'ping'), a.entries('b'), a.peers, a.name, a.address)
      a.peers$.subscribe().unsubscribe()
    }
    const unhandled = await unhandledDuring(async () => {
      subscribe(act, a)
      b.set('ping', 1)
      const c = await cluster.start('c', { seeds: ['a:9000'] })
      cluster.run(20_000)
      expect(calls).toBeGreaterThan(0)
      expect([a.get('calls'), c.value('a', 'calls')]).toEqual([calls, calls])
    })
    expect(unhandled).toEqual([])
    expect(reads).toHaveLength(6 * calls)
    expect(a.get('lease')).toBeUndefined()
  })
})

describe('a phi$ subscriber that calls the node during an emission', () => {
  test('can call stop, and other subscribers still get the sample before completion', async () => {
    const { a } = await cluster.pair()
    a.phi$.subscribe(() => void a.stop())
    const seen = record(a.phi$, (phis) => [...phis.keys()])
    cluster.run(1000)
    expect(seen).toEqual([['b'], 'end'])
  })

  test("doesn't trigger other emissions until every subscriber has received the sample", async () => {
    const { a } = await cluster.pair()
    const seen: string[] = []
    a.diagnostics$.subscribe(({ kind }) => seen.push(kind))
    a.phi$.pipe(take(1)).subscribe(() => a.sink('load').error('broken'))
    a.phi$.pipe(take(1)).subscribe(() => seen.push('phi'))
    cluster.run(250)
    expect(seen).toEqual(['phi', 'handler-failed'])
  })
})

describe('if a subscriber causes a change while receiving the current state,', () => {
  test('values$ emits that change next', async () => {
    const { a, b } = await cluster.pair()
    b.set('lease', 'mine')
    cluster.run(5000)
    const seen: unknown[] = []
    a.values$('lease').subscribe((having) => {
      seen.push(Object.fromEntries(having))
      if (seen.length === 1) {
        b.delete('lease')
        cluster.run(100)
      }
      seen.push('told')
    })
    expect(seen).toEqual([{ b: 'mine' }, 'told', {}, 'told'])
  })

  test('peers$ emits that change next', async () => {
    const { a, b } = await cluster.pair()
    const seen: unknown[] = []
    a.peers$.subscribe((peers) => {
      seen.push(peers.get('b')?.status)
      if (seen.length > 1) return
      void b.leave()
      cluster.run(1000)
    })
    expect(seen).toEqual(['alive', 'left'])
  })

  test('pressure$ then reports the queued writes', async () => {
    const { a } = await cluster.pair()
    cluster.network.setLinks({ bytesPerSecond: 50_000 })
    for (let i = 0; i < 300; i++) a.set(`large-${i}`, 'x'.repeat(1000))
    cluster.run(3000)
    const seen: number[] = []
    a.pressure$.subscribe(({ waitingKeys }) => {
      seen.push(waitingKeys)
      for (let i = 0; seen.length === 1 && i < 20; i++) a.set(`k${i}`, i)
    })
    expect(seen).toEqual([0, 1])
  })

  test('the stream completes if that change is a call to stop', async () => {
    const { a } = await cluster.pair()
    const seen: unknown[] = []
    a.peers$.subscribe({ next: () => seen.push(a.stop()), complete: () => seen.push('end') })
    expect(seen).toEqual([expect.any(Promise), 'end'])
  })
})

describe('a subscriber that runs while values set before start are being published', () => {
  const many = Array.from({ length: 2000 }, (_, i) => `k${i}`)
  const published$ = (node: ReturnType<VirtualCluster['make']>) =>
    node.values$('k1000').pipe(first(({ size }) => size > 0))

  test('can read, overwrite and delete the pending values', async () => {
    const a = cluster.make('a')
    for (const key of many) a.set(key, 'before')
    const read: unknown[] = []
    published$(a).subscribe(() => {
      const get = () => ['k1997', 'k1998', 'k1999'].map((key) => a.get(key))
      read.push(get())
      a.set('k1998', 'while told')
      a.delete('k1999')
      read.push(get())
    })
    await a.start()
    expect(read).toEqual([
      ['before', 'before', 'before'],
      ['before', 'while told', undefined],
    ])
    cluster.run(5000)
    expect(['k1997', 'k1998', 'k1999'].map((key) => a.get(key))).toEqual(['before', 'while told', undefined])
  })

  test("can't exceed maxKeysPerPeer", async () => {
    const a = cluster.make('a', { limits: { maxKeysPerPeer: (9 / 8) * many.length } })
    for (const key of many) a.set(key, 'before')
    const told = record(published$(a), () => {
      expect(() => a.set('k1999', 'while told')).not.toThrow()
      expect(() => a.set('late', 1)).toThrow(ValueError)
      return 'told'
    })
    await a.start()
    expect(told).toEqual(['told', 'end'])
  })
})

describe('a subscriber that throws', () => {
  test("doesn't affect the node or other subscribers, and RxJS reports its error", async () => {
    const { a, b } = await cluster.pair()
    const seen = record(b.updates$, ({ value }) => value)
    const unhandled = await unhandledDuring(() => {
      b.updates$.subscribe(() => {
        throw new Error('mine')
      })
      const late = record(b.updates$, ({ value }) => value)
      for (const value of [1, 2]) {
        a.set('load', value)
        cluster.run(5000)
      }
      expect([seen, late]).toEqual([
        [1, 2],
        [1, 2],
      ])
    })
    expect(unhandled.map(String)).toEqual(['Error: mine', 'Error: mine'])
    expect(b.peers.get('a')?.status).toBe('alive')
  })
})
