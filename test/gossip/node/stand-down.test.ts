import * as fc from 'fast-check'
import {
  BehaviorSubject,
  config,
  EMPTY,
  map,
  NEVER,
  Observable,
  of,
  type Subject,
  throwError,
  type Unsubscribable,
} from 'rxjs'
import { ConfigError, createGossip, type Gossip, record as recordNode } from '../../../src/gossip/index.js'
import { withKeeper } from '../../../src/gossip/core/leaving/last-writes.js'
import { whenLeaving } from '../../../src/features/storage/seed-row.js'
import { stateOf } from '../../../src/features/common/words.js'
import { replay, SimulatedCluster, withCluster } from '../../../src/tools/testing/index.js'
import { record } from '../../support/virtual-cluster.js'

const setUp = () => {
  const cluster = new SimulatedCluster({ encode: true })
  const start = (name: string) => cluster.start(name, { options: { name } })
  const a = start('a')
  const b = start('b')
  const c = start('c')
  cluster.advanceBy(5000)
  return { cluster, a, b, c }
}

const problemsOf = (gossip: Gossip) => record(gossip.diagnostics$, ({ kind, message }) => `${kind}: ${message}`)

/** Records each state in which a node sees a member. */
const statesOf = (gossip: Gossip, name: string): string[] => {
  const states: string[] = []
  gossip.members$.subscribe((members) => {
    const member = members.get(name)
    if (member !== undefined && stateOf(member) !== states.at(-1)) states.push(stateOf(member))
  })
  return states
}

describe('standDown', () => {
  test('takes a node out of ownership and filtered values on every node, until it ends', () => {
    const { cluster, a, b, c } = setUp()
    for (const node of [a, b, c]) node.set('load', 1)
    const owners = a.owners('key')
    const readiness = record(b.isReady$)
    const statuses = record(b.status$)
    const maintenance = b.standDown('maintenance')
    expect([b.isReady, b.statusDetails]).toEqual([false, { status: 'ready', standDowns: ['maintenance'] }])
    cluster.advanceBy(500)
    for (const node of [a, b, c]) {
      expect(node.owners('key')).toEqual(owners.filter((name) => name !== 'b'))
      expect([...node.values('load', { includeDraining: false }).keys()]).toEqual(['a', 'c'])
      expect([...node.values('load').keys()]).toEqual(['a', 'b', 'c'])
      expect(node.members.get('b')).toMatchObject({ isReady: false, isDraining: true, standDowns: ['maintenance'] })
    }

    maintenance.unsubscribe()
    cluster.advanceBy(500)
    for (const node of [a, b, c]) {
      expect(node.owners('key')).toEqual(owners)
      expect(node.members.get('b')).not.toHaveProperty('standDowns')
    }
    expect([readiness, statuses, b.statusDetails]).toStrictEqual([[true, false, true], ['ready'], { status: 'ready' }])
  })

  test('lasts until every reason has ended, including two with the same name', () => {
    const { cluster, a, b } = setUp()
    const seen = ['z', 'y', 'z']
      .map((name) => b.standDown(name))
      .map((reason) => {
        reason.unsubscribe()
        cluster.advanceBy(500)
        return [b.isReady, a.peers.get('b')?.standDowns]
      })
    expect(seen).toEqual([
      [false, ['y', 'z']],
      [false, ['z']],
      [true, undefined],
    ])
  })

  test('keeps a node that stands down before it starts from ever looking ready', () => {
    const { cluster, a } = setUp()
    const d = cluster.prepare('d', { options: { name: 'd' } })
    const details = record(d.statusDetails$)
    const warmUp = d.standDown('warm-up')
    expect(details).toEqual([{ status: 'idle' }, { status: 'idle', standDowns: ['warm-up'] }])
    const states = statesOf(a, 'd')
    const readiness = record(d.isReady$)
    cluster.run('d')
    cluster.advanceBy(5000)
    expect([states, readiness, d.status]).toEqual([['standing-down'], [false], 'ready'])
    warmUp.unsubscribe()
    cluster.advanceBy(500)
    expect([states, readiness]).toEqual([
      ['standing-down', 'ready'],
      [false, true],
    ])
  })

  test("turns into a real drain without looking ready in between, and can't undo it", () => {
    const { cluster, a, b } = setUp()
    const first = b.standDown('first')
    cluster.advanceBy(500)
    const states = statesOf(a, 'b')
    const ownStates = statesOf(b, 'b')
    const readiness = record(b.isReady$)
    void b.drain()
    first.unsubscribe()
    cluster.advanceBy(500)
    const second = b.standDown('second')
    cluster.advanceBy(500)
    second.unsubscribe()
    cluster.advanceBy(500)
    expect([states, ownStates, readiness]).toEqual([
      ['standing-down', 'draining'],
      ['standing-down', 'draining'],
      [false],
    ])
  })

  test('stays a drain if the node was drained before it started', () => {
    const { cluster, a } = setUp()
    const d = cluster.prepare('d', { options: { name: 'd' } })
    const reason = d.standDown('warm-up')
    void d.drain()
    const states = statesOf(a, 'd')
    cluster.run('d')
    cluster.advanceBy(1000)
    reason.unsubscribe()
    cluster.advanceBy(1000)
    expect(states).toEqual(['draining'])
  })

  test("doesn't affect leases or the node's next process", () => {
    const { cluster, a, b } = setUp()
    const updates = record(a.updates$, ({ kind, key }) => `${kind} ${key}`)
    for (let i = 0; i < 10; i++) {
      b.set('lease', 'mine', { ttlMs: 2000 })
      const reason = b.standDown('overload')
      cluster.advanceBy(400)
      reason.unsubscribe()
      cluster.advanceBy(400)
    }
    b.standDown('overload')
    expect(new Set(updates)).toEqual(new Set(['set lease']))
    cluster.advanceBy(5000)
    expect([updates.at(-1), a.peers.get('b')?.standDowns]).toEqual(['expired lease', ['overload']])
    cluster.restart('b')
    cluster.advanceBy(5000)
    expect(a.peers.get('b')?.isReady).toBe(true)
  })

  test('agrees with its peers after any flapping and partitions, and never looks like a drain', async () => {
    const steps = fc.array(fc.tuple(fc.constantFrom('x', 'y', 'cut', 'heal'), fc.constantFrom(0, 1, 300, 9000)), {
      maxLength: 15,
    })
    await fc.assert(
      fc.property(steps, (actions) => {
        const { cluster, a, b } = setUp()
        const states = statesOf(a, 'b')
        const isNeeded = { x: new BehaviorSubject(false), y: new BehaviorSubject(false) }
        for (const [name, isNeeded$] of Object.entries(isNeeded)) b.standDown(name, isNeeded$)
        for (const [action, waitMs] of actions) {
          if (action === 'cut') cluster.network.partition(['a'], ['b', 'c'])
          else if (action === 'heal') cluster.network.heal()
          else isNeeded[action].next(!isNeeded[action].value)
          cluster.advanceBy(waitMs)
        }
        cluster.network.heal()
        cluster.advanceBy(30_000)
        const names = (['x', 'y'] as const).filter((name) => isNeeded[name].value)
        expect([a.peers.get('b')?.standDowns ?? [], b.isReady]).toEqual([names, names.length === 0])
        expect(a.owners('key')).toEqual(b.owners('key'))
        expect(states).not.toContain('draining')
      }),
      { numRuns: 10 },
    )
  })

  test('publishes only the names that fit in one entry, so later writes still arrive', () => {
    const cluster = new SimulatedCluster({ encode: true })
    const [a, b] = cluster.startMany(['a', 'b'], { options: { limits: { maxEntryBytes: 96 } } })
    expect(() => b.standDown('x'.repeat(64))).toThrow('short enough for limits.maxEntryBytes')
    for (const letter of 'pqrs') b.standDown(letter.repeat(8))
    b.set('load', 1)
    cluster.advanceBy(5000)
    expect([a.peers.get(b.name)?.standDowns?.[0], a.value(b.name, 'load')]).toEqual(['pppppppp', 1])
    expect(a.peers.get(b.name)?.standDowns).not.toContain('ssssssss')
    expect(b.statusDetails.standDowns).toHaveLength(4)
  })

  test('counts as staying for the last writes and the seed row, until the node drains', () => {
    const { cluster, a, b, c } = setUp()
    const own = { address: 'a:7000' } as never
    const reliedOn = () => {
      cluster.advanceBy(500)
      const node = cluster.node('a')
      const goodbyeTo = withKeeper(node as never, [node.peers.get('c')!]).map(({ name }) => name)
      return [goodbyeTo, whenLeaving({ own, listed: own, others: [], hasSeeds: true, peers: [...a.peers.values()] })]
    }
    void c.drain()
    b.standDown('maintenance')
    expect(reliedOn()).toEqual([['c', 'b'], [own]])
    void b.drain()
    expect(reliedOn()).toEqual([['c'], []])
  })

  test('is visible to an observer, such as the CLI', () => {
    const { cluster, b } = setUp()
    b.standDown('maintenance')
    const observer = cluster.start('o', { options: { observer: true }, seeds: ['a'] })
    cluster.advanceBy(5000)
    expect(observer.members.get('b')?.standDowns).toEqual(['maintenance'])
  })

  test('applies to an observer, which publishes nothing', () => {
    const { cluster } = setUp()
    const observer = cluster.start('o', { options: { observer: true }, seeds: ['a'] })
    cluster.advanceBy(5000)
    const readiness = record(observer.isReady$)
    observer.standDown('maintenance').unsubscribe()
    expect(readiness).toEqual([true, false, true])
  })

  test.each<[unknown, unknown, string]>([
    ['', undefined, 'name must be a string of 1 to 64 characters'],
    [' \t', undefined, 'name must be a string of 1 to 64 characters'],
    ['a\nb', undefined, 'name must be a string of 1 to 64 characters'],
    ['x'.repeat(65), undefined, 'name must be a string of 1 to 64 characters'],
    [of(true), undefined, 'name must be a string'],
    ['db', true, 'second argument must be an Observable of true or false, not true'],
    ['db', null, 'second argument must be an Observable'],
    ['db', Promise.resolve(true), 'second argument must be an Observable'],
    ['db', () => true, 'second argument must be an Observable'],
  ])('rejects wrong arguments without standing down (%#)', (name, isNeeded, message) => {
    const gossip = createGossip({ cluster: 'test' })
    const call = (): unknown => gossip.standDown(name as never, isNeeded as never)
    expect(call).toThrow(ConfigError)
    expect(call).toThrow(message)
    expect(gossip.statusDetails).toEqual({ status: 'idle' })
  })
})

describe("standDown's stream", () => {
  test.each<[string, Observable<boolean>, boolean[]]>([
    ['is silent', NEVER, [true, false, true]],
    ['completes without a value', EMPTY, [true, false, true]],
    ['completes after true', of(false, true), [true, false, true]],
    ['completes after false', of(true, false), [true]],
    ['starts with false', new BehaviorSubject(false), [true]],
  ])('decides readiness until you unsubscribe if it %s', (_, isNeeded$, expected) => {
    const { cluster, b } = setUp()
    const readiness = record(b.isReady$)
    const problems = problemsOf(b)
    const reason = b.standDown('database', isNeeded$)
    cluster.advanceBy(1000)
    expect(b.isReady).toBe(expected.length === 1)
    reason.unsubscribe()
    expect([readiness, problems]).toEqual([expected, []])
  })

  test.each<[string, (subject: Subject<unknown>) => void, string]>([
    ['errors', (subject) => subject.error(new Error('no route')), 'no route'],
    ['emits something else', (subject) => subject.next(0), 'must emit true or false, not 0'],
  ])('leaves the node standing down and is reported if it %s', (_, fail, detail) => {
    const { b } = setUp()
    const problems = problemsOf(b)
    const subject = new BehaviorSubject<unknown>(false)
    const reason = b.standDown('database', subject as Observable<boolean>)
    fail(subject)
    expect([b.isReady, problems]).toEqual([false, [expect.stringMatching(`^handler-failed: .*"database".*${detail}`)]])
    reason.unsubscribe()
    expect(b.isReady).toBe(true)
  })

  test('may fail on subscription', () => {
    const { b } = setUp()
    const problems = problemsOf(b)
    b.standDown(
      'database',
      throwError(() => new Error('no route')),
    )
    expect([b.isReady, problems.length]).toEqual([false, 1])
  })

  test('is released when the node stops, even if its teardown throws, and not subscribed to afterwards', async () => {
    const { cluster, b } = setUp()
    const log: string[] = []
    const isNeeded$ = new Observable<boolean>(() => {
      log.push('subscribed')
      return () => {
        log.push('released')
        throw new Error('in teardown')
      }
    })
    b.standDown('database', isNeeded$)
    const readiness = record(b.isReady$)
    const problems = problemsOf(b)
    await cluster.settle(b.stop())
    b.standDown('late', isNeeded$).unsubscribe()
    expect([log, readiness, b.statusDetails]).toEqual([
      ['subscribed', 'released'],
      [false, 'end'],
      { status: 'stopped' },
    ])
    expect(problems).toEqual([expect.stringContaining('in teardown')])
  })

  test("can follow the node's own values", () => {
    const { b } = setUp()
    b.standDown('overload', b.values$('load').pipe(map((loads) => Number(loads.get('b')) > 0.9)))
    const readiness = record(b.isReady$)
    for (const load of [0.5, 0.95, 0.99, 0.2]) b.set('load', load)
    expect(readiness).toEqual([true, false, true])
  })
})

describe('subscribers during a stand-down', () => {
  test('see all getters agree, even if they write, stand down or return to service', () => {
    const { cluster, a, b } = setUp()
    let inner: Unsubscribable | undefined
    b.isReady$.subscribe((isReady) => {
      b.set('isReady', isReady)
      if (!isReady) inner ??= b.standDown('inner')
    })
    b.statusDetails$.subscribe(({ standDowns }) => {
      if (standDowns?.join() === 'inner') inner?.unsubscribe()
    })
    const views = new Set<string>()
    const streams: Observable<unknown>[] = [b.isReady$, b.members$, b.statusDetails$, b.values$('isReady')]
    for (const stream$ of streams) {
      stream$.subscribe(() => {
        const own = b.members.get('b')
        const names = [b.statusDetails.standDowns, own?.standDowns].map((list) => list?.join('+') ?? '-')
        views.add([b.isReady, own?.isReady, b.owners('key').includes('b'), ...names].join(' '))
      })
    }
    b.standDown('outer').unsubscribe()
    cluster.advanceBy(500)
    expect([...views]).toEqual([
      'true true true - -',
      'false false false outer outer',
      'false false false inner+outer inner+outer',
      'false false false inner inner',
    ])
    expect([a.value('b', 'isReady'), a.peers.get('b')?.isReady]).toEqual([true, true])
  })

  test("don't keep it from the others by throwing", async () => {
    const { cluster, a, b } = setUp()
    const thrown = new Promise((resolve) => {
      config.onUnhandledError = resolve
    })
    b.isReady$.subscribe((isReady) => {
      if (!isReady) throw new Error('in a subscriber')
    })
    const readiness = record(b.isReady$)
    b.standDown('maintenance')
    expect(await thrown).toEqual(new Error('in a subscriber'))
    config.onUnhandledError = null
    cluster.advanceBy(500)
    expect([readiness, a.peers.get('b')?.isReady]).toEqual([[true, false], false])
  })
})

describe('none-ready', () => {
  test('is reported once when all nodes have stood down for 5 s', () => {
    const { cluster, a, b, c } = setUp()
    const problems = problemsOf(a)
    for (const node of [a, b]) node.standDown('database')
    cluster.advanceBy(10_000)
    const brief = c.standDown('database')
    cluster.advanceBy(4000)
    brief.unsubscribe()
    cluster.advanceBy(10_000)
    expect(problems).toEqual([])
    c.standDown('database')
    cluster.advanceBy(30_000)
    expect(problems).toEqual([expect.stringMatching(/^none-ready: .*\("database"\) and no other member is ready/)])
    expect([a, b, c].map((node) => node.owner('key'))).toEqual([undefined, undefined, undefined])
  })

  test('is reported when the last node with a role stands down', () => {
    const { cluster } = setUp()
    const worker = cluster.start('w', { options: { roles: ['worker'] } })
    const problems = problemsOf(worker)
    worker.standDown('maintenance')
    cluster.advanceBy(15_000)
    expect(problems).toEqual([expect.stringContaining('no other member with the role "worker" is ready')])
  })
})

test('a stand-down can be drawn as marbles', () => {
  withCluster({ nodes: ['a', 'b'], columnMs: 1000 }, ({ cluster, timeline, expectStream }) => {
    const isDown = new BehaviorSubject(false)
    cluster.gossip('b').standDown('database', isDown)
    timeline('--d--u-', { d: () => isDown.next(true), u: () => isDown.next(false) })
    expectStream(cluster.gossip('b').isReady$).toBe('t-f--t-', { t: true, f: false })
  })
})

test("a replayed node shows a peer's stand-down, and can stand down itself", () => {
  const { cluster, a, b } = setUp()
  const lines: string[] = []
  recordNode(a, { keys: 'all' }).subscribe((line) => lines.push(line))
  cluster.advanceBy(500)
  const reason = b.standDown('maintenance')
  cluster.advanceBy(1000)
  reason.unsubscribe()
  cluster.advanceBy(1000)
  const later = new SimulatedCluster()
  const replayed = replay(later, lines.join(''))
  const states = statesOf(replayed, 'b')
  later.advanceBy(1000)
  expect(replayed.peers.get('b')?.standDowns).toEqual(['maintenance'])
  later.advanceBy(2000)
  expect(states).toEqual(['ready', 'standing-down', 'ready'])
  replayed.standDown('test')
  expect(replayed.owners('key').toSorted()).toEqual(['b', 'c'])
})

test('a replayed node knows that a peer is starting while it stands down', () => {
  const { cluster, a } = setUp()
  const d = cluster.prepare('d', { options: { name: 'd' } })
  d.delayReady('cache', NEVER)
  d.standDown('database')
  d.set('load', 1)
  cluster.run('d')
  cluster.advanceBy(3000)
  const lines: string[] = []
  recordNode(a, { keys: 'all' }).subscribe((line) => lines.push(line))
  cluster.advanceBy(1000)
  const later = new SimulatedCluster()
  const replayed = replay(later, lines.join(''))
  later.advanceBy(1000)
  expect([true, false].map((includeStarting) => replayed.values('load', { includeStarting }).size)).toEqual([1, 0])
})
