import { finalize } from 'rxjs'
import { ConfigError, type Gossip, LifecycleError, record, watchContact } from '../../../src/gossip/index.js'
import {
  replay,
  SimulatedCluster,
  type SimulatedClusterOptions,
  withCluster,
} from '../../../src/tools/testing/index.js'

/** Starts a cluster whose nodes all watch, and are named by single letters. */
const watching = (letters: string, setup: SimulatedClusterOptions = {}) => {
  const cluster = new SimulatedCluster(setup)
  const start = (name: string, seed = letters[0]!): void => {
    const gossip = cluster.start(name, { seeds: [seed], machine: name })
    gossip.diagnostics$.subscribe()
    watchContact(gossip)
  }
  for (const name of letters) start(name)
  cluster.advanceBy(10_000)
  /** Returns the names of the nodes that are in contact after some time. */
  const inContactAfter = (ms: number): string => {
    cluster.advanceBy(ms)
    return cluster.names.filter((name) => watchContact(cluster.gossip(name)).isInContact).join('')
  }
  return { cluster, start, inContactAfter }
}

describe('watchContact', () => {
  it.each([undefined, null, {}, 'a'])('rejects %j in place of a node', (wrong) => {
    const call = () => watchContact(wrong as Gossip)
    expect(call).toThrow(ConfigError)
    expect(call).toThrow(/first argument of watchContact.*createGossip/)
  })

  it('rejects an observer', () => {
    const observer = new SimulatedCluster().prepare('o', { seeds: ['a'], options: { observer: true } })
    expect(() => watchContact(observer)).toThrow(/needs a member, because observers/)
  })

  it('rejects a node that has stopped', () => {
    const gossip = new SimulatedCluster().start('a')
    void gossip.stop()
    expect(() => watchContact(gossip)).toThrow(LifecycleError)
  })

  it('returns the same object on every call', () => {
    const gossip = new SimulatedCluster().prepare('a')
    expect(watchContact(gossip)).toBe(watchContact(gossip))
  })

  it.each([
    ['before it has started', false, [false, 'complete']],
    ['after it was in contact', true, [false, true, false, 'complete']],
  ])('ends on false when the node stops %s', (_, isStarted, expected) => {
    const cluster = new SimulatedCluster()
    const gossip = cluster.prepare('a')
    const contact = watchContact(gossip)
    const follow = (): unknown[] => {
      const seen: unknown[] = []
      contact.isInContact$.subscribe({ next: (value) => seen.push(value), complete: () => seen.push('complete') })
      return seen
    }
    const early = follow()
    if (isStarted) cluster.run('a')
    cluster.advanceBy(5000)
    void gossip.stop()
    expect([early, follow(), contact.isInContact]).toEqual([expected, [false, 'complete'], false])
  })

  it("reports a subscriber's failing teardown, and still completes the others", () => {
    const { cluster } = watching('a')
    const gossip = cluster.gossip('a')
    const seen: unknown[] = []
    gossip.diagnostics$.subscribe(({ kind }) => seen.push(kind))
    const { isInContact$ } = watchContact(gossip)
    isInContact$.pipe(finalize(() => void JSON.parse('{'))).subscribe()
    isInContact$.subscribe({ complete: () => seen.push('complete') })
    void gossip.stop()
    expect(seen.toSorted()).toEqual(['complete', 'handler-failed'])
  })

  it('is false while the node is looking for its cluster', () => {
    const cluster = new SimulatedCluster()
    const contact = watchContact(cluster.start('a', { seeds: ['nobody'] }))
    cluster.advanceBy(10_000)
    expect(contact.isInContact).toBe(false)
  })

  it('turns true once, and publishes its roster, whenever it is called on a running node', () => {
    const cluster = new SimulatedCluster({ link: { latencyMs: 20 } })
    const nodes = cluster.startMany(['a', 'b', 'c', 'd', 'e', 'f', 'g'])
    cluster.advanceBy(5000)
    for (const gossip of nodes) {
      const seen: boolean[] = []
      watchContact(gossip).isInContact$.subscribe((value) => seen.push(value))
      cluster.advanceBy(900)
      expect(seen).toEqual([false, true])
      expect(gossip.namespace('contact').get('roster')).toMatchObject({ voters: nodes.map(({ name }) => name) })
    }
  })

  it("turns false while a loop that polls it blocks the process, even on a node that's a majority by itself", () => {
    const { cluster, inContactAfter } = watching('ab')
    cluster.pause('a')
    expect(Array.from({ length: 200 }, () => inContactAfter(10)).at(-1)).toBe('')
  })

  it('can be drawn in a marble test', () => {
    withCluster({ nodes: ['a', 'b', 'c'], columnMs: 1000 }, ({ cluster, timeline, expectStream }) => {
      const { isInContact$ } = watchContact(cluster.gossip('c'))
      timeline('--------p-----', { p: () => cluster.network.partition(['c']) })
      expectStream(isInContact$, { subscription: '------^', withinMs: 1500 }).toBe('------t--f----', {
        t: true,
        f: false,
      })
    })
  })

  it('counts the live peers of a replayed node as answering', () => {
    const { cluster } = watching('abc')
    const lines: string[] = []
    record(cluster.gossip('c'), { keys: 'all' }).subscribe((line) => lines.push(line))
    cluster.advanceBy(5000)
    cluster.crash('b')
    cluster.advanceBy(10_000)
    const later = new SimulatedCluster()
    const seen: boolean[] = []
    watchContact(replay(later, lines.join(''))).isInContact$.subscribe((value) => seen.push(value))
    later.advanceBy(15_000)
    expect(seen.slice(seen.indexOf(true))).toEqual([true])
  })

  it('is false early enough with slow rounds, where a cut is declared a crash long before pauseToleranceMs', () => {
    const { cluster, inContactAfter } = watching('abc', { options: { tuning: { roundIntervalMs: 10_000 } } })
    expect(inContactAfter(120_000)).toBe('abc')
    cluster.network.partition(['c'])
    const failures: number[] = []
    for (const name of 'ab') cluster.gossip(name).failures$.subscribe(({ at }) => failures.push(at))
    cluster.runUntil(() => inContactAfter(0) === 'ab', 60_000)
    const falseMs = cluster.now()
    cluster.runUntil(() => failures.length > 0, 120_000)
    expect(failures[0]! - falseMs).toBeGreaterThanOrEqual(500)
  })
})

describe('the smaller side of a partition', () => {
  it('is the one without the first name if the split is even', () => {
    const { cluster, inContactAfter } = watching('badc')
    cluster.network.partition(['a', 'd'])
    expect(inContactAfter(2000)).toBe('ad')
  })

  it('stays false after forgetting its peers, and so do processes that start there, until the partition heals', () => {
    const { cluster, start, inContactAfter } = watching('abc', { options: { tuning: { failedGraceMs: 20_000 } } })
    cluster.network.partition(['a', 'b'])
    expect(inContactAfter(40_000)).toBe('ab')
    expect(cluster.gossip('c').peers.size).toBe(0)
    for (const name of 'def') start(name, 'c')
    expect(inContactAfter(5000)).toBe('ab')
    cluster.leave('c')
    start('g', 'd')
    expect(inContactAfter(5000)).toBe('ab')
    cluster.network.heal()
    start('h', 'a')
    // The sides have forgotten each other, so it takes a common seed to merge them.
    cluster.start('bridge', { seeds: ['a', 'd'] })
    watchContact(cluster.gossip('bridge'))
    expect(inContactAfter(60_000)).toBe('abdefghbridge')
  })

  it('turns true after the heal, even if a deploy has replaced the whole larger side', () => {
    const { cluster, start, inContactAfter } = watching('abc')
    cluster.network.partition(['c'])
    cluster.advanceBy(10_000)
    for (const name of 'de') start(name)
    cluster.advanceBy(3000)
    for (const name of 'ab') cluster.leave(name)
    expect(inContactAfter(5000)).toBe('de')
    for (const name of 'ab') cluster.switchOff(name)
    cluster.network.heal()
    watchContact(cluster.start('f', { seeds: ['c', 'd'] }))
    expect(inContactAfter(60_000)).toBe('cdef')
  })

  it('stays false, even with a newcomer, if a brief heal tells it that the larger side has dropped it [slow]', () => {
    const { cluster, start, inContactAfter } = watching('abcyz', { link: { latencyMs: 5 } })
    const rosterOf = (name: string) => cluster.gossip(name).namespace('contact').get('roster')
    cluster.network.partition(['y', 'z'])
    cluster.advanceBy(15_000)
    // A real heal may restore contact before the roster arrives, so we deliver it by hand.
    cluster.gossip('z').namespace('contact').set('roster', rosterOf('a')!)
    expect(inContactAfter(70_000)).toBe('abc')
    expect([rosterOf('y'), rosterOf('z')]).toMatchObject([{ isDropped: true }, { isDropped: true }])
    cluster.network.partition(['a', 'b', 'c'])
    start('n', 'y')
    expect(inContactAfter(70_000)).toBe('abc')
  })

  it("stays false if it's refilled only briefly, even if a pause hides that for a minute [slow]", () => {
    const { cluster, start, inContactAfter } = watching('ab')
    cluster.network.partition(['a'])
    cluster.advanceBy(10_000)
    start('n', 'b')
    cluster.advanceBy(5000)
    cluster.pause('b')
    cluster.crash('n')
    cluster.advanceBy(60_000)
    cluster.resume('b')
    expect(inContactAfter(10_000)).toBe('a')
  })

  it("doesn't gain a majority from a node that moves over after the larger side has carried on", () => {
    const { cluster, inContactAfter } = watching('abcde')
    cluster.network.partition(['d', 'e'])
    expect(inContactAfter(15_000)).toBe('abc')
    cluster.network.partition(['c', 'd', 'e'])
    cluster.advanceBy(2000)
    expect(new Set(Array.from({ length: 100 }, () => inContactAfter(100)))).toEqual(new Set(['ab']))
  })
})

describe('after a majority of the machines is lost', () => {
  const losing = (letters: string, lost: string) => {
    const setup = watching(letters)
    for (const name of lost) setup.cluster.switchOff(name)
    expect(setup.inContactAfter(20_000)).toBe('')
    return setup
  }

  it('contact returns a minute after the last survivor has rebooted under its name, but not before [slow]', () => {
    const { cluster, start, inContactAfter } = losing('abcde', 'abc')
    const reboot = (name: string, seed: string): void => {
      cluster.crash(name)
      start(name, seed)
    }
    reboot('d', 'e')
    expect(inContactAfter(70_000)).toBe('')
    reboot('e', 'd')
    expect([inContactAfter(55_000), inContactAfter(15_000)]).toEqual(['', 'de'])
  })

  it('contact returns a minute after they are replaced', () => {
    const { start, inContactAfter } = losing('ab', 'a')
    start('c', 'b')
    expect([inContactAfter(55_000), inContactAfter(10_000)]).toEqual(['', 'bc'])
  })

  it.each([
    ['two survivors restores contact', 'ab', 'AB'],
    ['a lone survivor does not, because it may be cut off', 'a', ''],
  ])('a rolling restart of %s', (_, survivors, expected) => {
    const { cluster, start, inContactAfter } = losing(`${survivors}cde`, 'cde')
    for (const name of survivors) {
      start(name.toUpperCase(), name)
      cluster.advanceBy(5000)
      cluster.leave(name)
    }
    expect(inContactAfter(70_000)).toBe(expected)
  })

  it('a rolling restart of the survivors restores contact even if they keep their names', () => {
    const { cluster, start, inContactAfter } = losing('abcde', 'cde')
    for (const [name, seed] of ['ab', 'ba']) {
      cluster.leave(name!)
      cluster.advanceBy(1000)
      start(name!, seed)
      cluster.advanceBy(5000)
    }
    expect([inContactAfter(45_000), inContactAfter(20_000)]).toEqual(['', 'ab'])
  })

  it('the minute starts again if a replacement disappears', () => {
    const { cluster, start, inContactAfter } = losing('ab', 'a')
    start('c', 'b')
    cluster.advanceBy(40_000)
    cluster.leave('c')
    cluster.advanceBy(5000)
    start('d', 'b')
    expect([inContactAfter(55_000), inContactAfter(10_000)]).toEqual(['', 'bd'])
  })

  it('a tool that takes a lost name and leaves writes that member off', () => {
    const { cluster, inContactAfter } = losing('ab', 'a')
    cluster.start('agent', { seeds: ['b'], options: { name: 'a:7000', roles: ['tool'] } })
    cluster.advanceBy(1000)
    cluster.leave('agent')
    expect(inContactAfter(3000)).toBe('b')
  })
})

describe('behind a one-way firewall', () => {
  it.each([
    ['the first of two nodes', 'ab', 'a'],
    ['both peers of a hub', 'abc', 'ab'],
  ])('every node stays true if it blocks the port of %s', (_, letters, blocked) => {
    const { cluster } = watching(letters)
    const seen: boolean[] = []
    for (const name of letters) watchContact(cluster.gossip(name)).isInContact$.subscribe((is) => seen.push(is))
    for (const name of blocked) cluster.network.blockInbound(name)
    cluster.advanceBy(20_000)
    expect(seen).toEqual(Array.from(letters, () => true))
  })

  it('a node that has never been reached gains contact, and still reports its unreachable address', () => {
    const { cluster, start, inContactAfter } = watching('b', { encode: true })
    cluster.network.blockInbound('a')
    start('a')
    const kinds = new Set<string>()
    cluster.gossip('a').diagnostics$.subscribe(({ kind }) => kinds.add(kind))
    expect([inContactAfter(30_000), [...kinds]]).toEqual(['ba', ['address-unreachable']])
  })

  it("a node that only reaches a majority through a peer is false, and names the peers it can't dial [slow]", () => {
    const { cluster, inContactAfter } = watching('abcde')
    const messages: string[] = []
    cluster.gossip('e').diagnostics$.subscribe(({ kind, message }) => kind === 'no-contact' && messages.push(message))
    for (const name of 'abc') cluster.network.cut('e', name)
    expect(inContactAfter(35_000)).toBe('abcd')
    expect(messages).toEqual([expect.stringContaining("can't connect to a:7000, b:7000, c:7000;")])
  })
})

// docs/internals/decisions.md explains why a node can't tell these from histories that need the opposite answer.
describe('the known limits', () => {
  it('both sides stay true if a firewall rejects their connections, as if the other side had crashed', () => {
    const { cluster, inContactAfter } = watching('ab')
    for (const name of 'ab') cluster.network.blockInbound(name, 'reject')
    cluster.resetConnections('a')
    expect(inContactAfter(15_000)).toBe('ab')
    expect(['a', 'b'].map((name) => [...cluster.gossip(name).peers.values()][0]?.status)).toEqual(['failed', 'failed'])
  })

  it('a seed that restarts alone behind a partition is true, as if it were the first node of a new cluster', () => {
    const { cluster, inContactAfter } = watching('abc')
    cluster.network.partition(['a'])
    expect(inContactAfter(10_000)).toBe('bc')
    watchContact(cluster.restart('a'))
    expect(inContactAfter(10_000)).toBe('bca')
  })

  it('a three-way split stops everyone', () => {
    const { cluster, inContactAfter } = watching('abc')
    cluster.network.partition(['a'], ['b'])
    expect([inContactAfter(2000), inContactAfter(30_000)]).toEqual(['', ''])
  })

  it('a cut-off side that grows to the old size turns true, as if its peers had been lost and replaced [slow]', () => {
    const { cluster, start, inContactAfter } = watching('abc')
    cluster.network.partition(['a', 'b'])
    cluster.advanceBy(10_000)
    start('d', 'c')
    expect(inContactAfter(70_000)).toBe('ab')
    start('e', 'c')
    expect([inContactAfter(55_000), inContactAfter(10_000)]).toEqual(['ab', 'abcde'])
    cluster.network.heal()
    expect(inContactAfter(20_000)).toBe('abcde')
    cluster.network.partition(['a', 'b'])
    expect(inContactAfter(3000)).toBe('cde')
  })

  it('a restart on a cut-off side counts toward refilling it [slow]', () => {
    const { cluster, start, inContactAfter } = watching('abcd')
    cluster.network.partition(['a', 'b'])
    cluster.advanceBy(10_000)
    cluster.crash('d')
    cluster.advanceBy(2000)
    for (const name of 'de') start(name, 'c')
    expect(inContactAfter(70_000)).toBe('abcde')
  })

  it('losing the first of two machines stops the other, and only the lost name restores contact immediately', () => {
    const { cluster, start, inContactAfter } = watching('ab')
    cluster.switchOff('a')
    expect(inContactAfter(10_000)).toBe('')
    start('c', 'b')
    expect(inContactAfter(10_000)).toBe('')
    cluster.switchOn('a')
    start('a', 'b')
    expect(inContactAfter(10_000)).toBe('bca')
  })

  it('after a majority of the machines is lost for good, restarting all survivors together ends the wait', () => {
    const { cluster, start, inContactAfter } = watching('abcde')
    for (const name of 'cde') cluster.switchOff(name)
    expect(inContactAfter(20_000)).toBe('')
    for (const name of 'ab') cluster.crash(name)
    for (const name of 'ab') start(name)
    expect(inContactAfter(10_000)).toBe('ab')
  })
})

describe('members with the tool role', () => {
  const withTools = (servers: string, tools: string) => {
    const setup = watching(servers)
    for (const name of tools)
      watchContact(setup.cluster.start(name, { seeds: [servers[0]!], machine: 'laptop', options: { roles: ['tool'] } }))
    return setup
  }

  it.each([
    ['x', 'a'],
    ['xyz', 'abcd'],
  ])("don't count, so the servers %s carry on without the tools %s", (servers, tools) => {
    const { cluster, inContactAfter } = withTools(servers, tools)
    expect(inContactAfter(10_000)).toBe(servers + tools)
    cluster.network.partition(Array.from(tools))
    expect(inContactAfter(3000)).toBe(servers)
    expect(inContactAfter(20_000)).toBe(servers)
  })

  it("don't count if they failed before the watcher joined", () => {
    const cluster = new SimulatedCluster()
    cluster.start('x')
    cluster.startMany(['a', 'b', 'c'], { machine: 'laptop', options: { roles: ['tool'] } })
    cluster.advanceBy(5000)
    cluster.switchOff('laptop')
    cluster.advanceBy(20_000)
    const contact = watchContact(cluster.start('y', { seeds: ['x'] }))
    cluster.advanceBy(5000)
    expect(contact.isInContact).toBe(true)
  })

  it("don't count if they take over the name of a server", () => {
    const { cluster, inContactAfter } = watching('ba')
    cluster.crash('a')
    cluster.start('a', { seeds: ['b'], options: { roles: ['tool'] } })
    expect(inContactAfter(10_000)).toContain('b')
  })

  it('pass on their roster, so servers that join through one that is cut off stay false', () => {
    const { cluster, start, inContactAfter } = withTools('xy', 't')
    expect(inContactAfter(5000)).toBe('xyt')
    cluster.network.partition(['x', 'y'])
    cluster.advanceBy(15_000)
    for (const name of 'de') start(name, 't')
    expect(inContactAfter(10_000)).toBe('xy')
  })

  it("don't impose an old roster on a new cluster", () => {
    const { cluster, start, inContactAfter } = withTools('x', 't')
    for (const name of 'yz') {
      cluster.advanceBy(3000)
      start(name)
    }
    cluster.advanceBy(3000)
    cluster.network.partition(['t'])
    for (const name of 'xyz') cluster.switchOff(name)
    for (const name of 'def') start(name, 'd')
    expect(inContactAfter(15_000)).toBe('def')
    cluster.network.heal()
    cluster.start('bridge', { seeds: ['d', 't'], options: { roles: ['tool'] } })
    cluster.runUntil(() => cluster.gossip('e').peers.get('t:7000')?.status === 'alive', 30_000)
    cluster.advanceBy(3000)
    cluster.pause('e')
    cluster.advanceBy(2500)
    cluster.resume('e')
    cluster.advanceBy(10_000)
    expect(watchContact(cluster.gossip('e')).isInContact).toBe(true)
  })

  it('are false, and say why, once no other member is left', () => {
    const { cluster, inContactAfter } = withTools('x', 'tu')
    const messages: string[] = []
    cluster.gossip('t').diagnostics$.subscribe(({ kind, message }) => kind === 'no-contact' && messages.push(message))
    expect(inContactAfter(5000)).toBe('xtu')
    cluster.leave('x')
    expect([inContactAfter(35_000), messages]).toEqual([
      '',
      [expect.stringContaining('every member has the tool role')],
    ])
  })
})

it('reports a lasting loss of contact, and names the members that it needs', () => {
  const { cluster } = watching('abc')
  const messages: string[] = []
  cluster.gossip('c').diagnostics$.subscribe(({ kind, message }) => kind === 'no-contact' && messages.push(message))
  cluster.network.partition(['c'])
  cluster.advanceBy(20_000)
  cluster.network.heal()
  cluster.advanceBy(40_000)
  expect(messages).toEqual([])
  cluster.network.partition(['c'])
  cluster.advanceBy(40_000)
  expect(messages).toEqual([expect.stringContaining('without a:7000, b:7000')])
})

it("withdraws a roster that no longer fits in an entry, so that new nodes can't inherit an old one", () => {
  const { cluster, start, inContactAfter } = watching('a', { options: { limits: { maxEntryBytes: 160 } } })
  const namespace = cluster.gossip('a').namespace('contact')
  const kinds = new Set<string>()
  cluster.gossip('a').diagnostics$.subscribe(({ kind }) => kinds.add(kind))
  expect(namespace.get('roster')).toBeDefined()
  for (const name of 'bcdefghij') start(name)
  expect(inContactAfter(10_000)).toBe('abcdefghij')
  expect(namespace.get('roster')).toBeUndefined()
  expect([...kinds]).toEqual(['limit-exceeded'])
})
