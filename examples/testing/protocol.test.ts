// The tests from docs/guides/testing-marbles.md. Run them with: npx jest examples/testing
import type { Gossip } from 'grapevine-rx'
import { SimulatedCluster, withCluster } from 'grapevine-rx/testing'
import { distinctUntilChanged, map, of, switchMap, timer } from 'rxjs'
import { TestScheduler } from 'rxjs/testing'

const seed = Number(process.env['SEED'] ?? 1)
const inSeconds = { nodes: ['a', 'b'], columnMs: 1000, seed }

test('a node increments its heartbeat every second', () => {
  withCluster(inSeconds, ({ cluster, expectStream }) => {
    const counts$ = cluster.gossip('a').heartbeats$.pipe(map(({ heartbeat }) => heartbeat))
    expectStream(counts$).toBe('xyz', { x: 2, y: 3, z: 4 })
  })
})

test('a node starts a gossip round every second', () => {
  withCluster(inSeconds, ({ cluster, expectStream }) => {
    expectStream(cluster.gossip('a').rounds$).toMatchObject('rrrrrrrrrr', { r: {} })
  })
})

test('a write reaches the peer after the link latency', () => {
  withCluster({ ...inSeconds, columnMs: 100 }, ({ cluster, hot, expectStream }) => {
    const written = '-x---y----'
    const arrived = '----x---y-'

    cluster.network.setLink('a', 'b', { latencyMs: 300 })
    hot(written, { x: 0.3, y: 0.7 }).subscribe(cluster.gossip('a').sink('load'))
    expectStream(cluster.gossip('b').updates$).toMatchObject(arrived, { x: { value: 0.3 }, y: { value: 0.7 } })
  })
})

test('a lease expires three seconds after its last renewal', () => {
  withCluster(inSeconds, ({ cluster, timeline, expectStream }) => {
    const actions = '-w-w----'
    const updates = '-s-s--e-'

    timeline(actions, { w: () => cluster.gossip('a').set('lease', 'mine', Date.now() + 3000) })
    expectStream(cluster.gossip('b').updates$).toMatchObject(updates, { s: { kind: 'set' }, e: { kind: 'expired' } })
  })
})

const phiOf$ = (gossip: Gossip, peer: string) => gossip.phi$.pipe(map((phis) => phis.get(peer) ?? Infinity))

test('phi rises while a peer is paused, and falls when it resumes', () => {
  withCluster(inSeconds, ({ cluster, timeline, expectStream }) => {
    const action = '--p---r---'
    const levels = 'l--mh-l---'
    const failed = '----------'

    const level$ = phiOf$(cluster.gossip('a'), 'b:7000').pipe(
      map((phi) => (phi > 3 ? 'h' : phi > 1 ? 'm' : 'l')),
      distinctUntilChanged(),
    )
    timeline(action, { p: () => cluster.pause('b'), r: () => cluster.resume('b') })
    expectStream(level$).toBe(levels)
    expectStream(cluster.gossip('a').failures$).toBe(failed)
  })
})

test('a crash is reported within two seconds', () => {
  withCluster(inSeconds, ({ cluster, timeline, expectStream }) => {
    const actions = '--k-----'
    const failure = '--f-----'

    timeline(actions, { k: () => cluster.crash('b') })
    expectStream(cluster.gossip('a').failures$, { withinMs: 2000 }).toMatchObject(failure, { f: { peer: 'b:7000' } })
  })
})

/** Emits `false` as soon as a peer's phi exceeds 3, and `true` once it has stayed below that for two seconds. */
const isUsable$ = (gossip: Gossip, peer: string) =>
  phiOf$(gossip, peer).pipe(
    map((phi) => phi > 3),
    distinctUntilChanged(),
    switchMap((isHigh) => (isHigh ? of(false) : timer(2000).pipe(map(() => true)))),
    distinctUntilChanged(),
  )

test('our policy avoids a paused peer, and waits before using it again', () => {
  withCluster(inSeconds, ({ cluster, timeline, expectStream }) => {
    const actions = '---p---r---'
    const verdict = '--y--n---y-'

    timeline(actions, { p: () => cluster.pause('b'), r: () => cluster.resume('b') })
    expectStream(isUsable$(cluster.gossip('a'), 'b:7000')).toBe(verdict, { y: true, n: false })
  })
})

test('a value arrives after 5 ms, and expires a second later', () => {
  const cluster = new SimulatedCluster({ link: { latencyMs: 5 }, regularRounds: true, seed })
  const [a, b] = cluster.startMany(['a', 'b'])
  cluster.runUntilSettled()

  const scheduler = new TestScheduler((actual, expected) => expect(actual).toEqual(expected))
  scheduler.run(({ hot, expectObservable }) => {
    cluster.follow(scheduler, 3000)
    hot('100ms x').subscribe(a.sink('lease', { ttlMs: 1000 }))
    expectObservable(b.updates$.pipe(map(({ kind }) => kind))).toBe('105ms s 999ms e', { s: 'set', e: 'expired' })
  })
})
