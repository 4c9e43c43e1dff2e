import * as fc from 'fast-check'
import { filter, map, merge, type Observable, skip, withLatestFrom } from 'rxjs'
import type { Gossip, Peer } from '../../../src/gossip/index.js'
import { SimulatedCluster, withCluster } from '../../../src/tools/testing/index.js'

const pair = { nodes: ['a', 'b'], columnMs: 1000 }

/** Emits a node's updates and membership events, each with the peer's latest status from `peers$`. */
const eventsWithStatus$ = ({ updates$, membership$, peers$ }: Gossip): Observable<string> =>
  merge(updates$, membership$).pipe(
    withLatestFrom(peers$),
    map(([{ kind, peer }, peers]) => `${kind}: ${peers.get(peer)?.status}`),
  )

describe('state streams emit before events in the same step:', () => {
  test('a joining node lists a peer, then emits the peer\'s values, then becomes "ready", then emits on owner$', () =>
    withCluster(pair, ({ cluster, timeline, expectStream }) => {
      const node = cluster.prepare('new', { seeds: ['a'] })
      const joined$ = node.status$.pipe(filter((status) => status === 'ready'))
      const discovered$ = node.updates$.pipe(
        withLatestFrom(node.peers$),
        filter(([{ peer }, peers]) => peers.get(peer)?.status === 'alive'),
        map(([{ value }]) => value),
      )
      const owned$ = node.owner$('job').pipe(withLatestFrom(node.status$, (_, status) => `owner while ${status}`))
      const values = { u: 'http://a', j: 'ready', o: 'owner while ready' }
      timeline('                                            s-r------', {
        s: () => cluster.gossip('a').set('url', 'http://a'),
        r: () => cluster.run('new'),
      })
      expectStream(merge(discovered$, joined$, owned$)).toBe('--(ujo)--', values)
    }))

  test('a leaving peer\'s last writes come before "left", but peers$ already shows it as left', () =>
    withCluster(pair, ({ cluster, timeline, expectStream }) => {
      const writeAndLeave = (): void => {
        cluster.gossip('b').set('last', 1)
        cluster.leave('b')
      }
      const values = { s: 'set: left', l: 'left: left', e: 'expired: undefined', f: 'forgotten: undefined' }
      timeline('                                           -x', { x: writeAndLeave })
      const events$ = eventsWithStatus$(cluster.gossip('a'))
      const gone = { withinMs: 5000 }
      expectStream(events$, gone).toBe('-(sl) 56s (ef) 5s -', values)
    }))

  test("a failed owner's successor already sees itself as the owner when failures$ emits", () =>
    withCluster(pair, ({ cluster, timeline, expectStream }) => {
      const a = cluster.gossip('a')
      const key = ['p', 'q', 'r', 's', 't', 'u'].find((key) => a.owner(key) === 'b:7000')!
      const owners$ = a.failures$.pipe(withLatestFrom(a.owner$(key), (_, owner) => owner))
      timeline('                                      -x----------', { x: () => cluster.crash('b') })
      expectStream(owners$, { withinMs: 10_000 }).toBe('-a----------', { a: 'a:7000' })
    }))
})

/** Lists the peers with `since` zeroed, because a later report can correct it without an emission. */
const listed = (peers: ReadonlyMap<string, Peer>) => [...peers.values()].map((peer) => ({ ...peer, since: 0 }))

/**
 * Adds a line to `faults` whenever one of the node's streams disagrees with its getter. Returns a function that counts
 * the checks so far.
 */
const checkOrder = (node: Gossip, faults: string[]): (() => number) => {
  const space = node.namespace('library')
  const liveValues = (of: Pick<Gossip, 'value'>, key: string) =>
    [...node.members.values()]
      .map(({ name, status }) => [name, status === 'alive' ? of.value(name, key) : undefined])
      .filter(([, value]) => value !== undefined)
  const entries = map((values: ReadonlyMap<string, unknown>) => [...values])
  const states: [name: string, stream$: Observable<unknown>, read: () => unknown][] = [
    ['status$', node.status$, () => node.status],
    ['statusDetails$', node.statusDetails$, () => node.statusDetails],
    ['peers$', node.peers$.pipe(map(listed)), () => listed(node.peers)],
    ['members$', node.members$.pipe(map(listed)), () => listed(node.members)],
    ['owner$', node.owner$('job'), () => node.owner('job')],
    ['values$', node.values$('url').pipe(entries), () => liveValues(node, 'url')],
    ['values$ of echo', node.values$('echo').pipe(entries), () => liveValues(node, 'echo')],
    ['values$ of a namespace', space.values$('url').pipe(entries), () => liveValues(space, 'url')],
  ]
  const updates$ = merge(node.updates$, space.updates$)
  const events$ = merge(updates$, node.membership$, node.failures$, node.diagnostics$, node.rounds$)
  const sources = [['an event', events$], ['pressure$', node.pressure$.pipe(skip(1))], ...states] as const
  let checks = 0
  for (const [source, source$] of sources) {
    for (const [name, state$, read] of states) {
      ;(source$ as Observable<unknown>).pipe(withLatestFrom(state$)).subscribe(([, latest]) => {
        checks++
        const emitted = JSON.stringify(latest)
        const got = JSON.stringify(read())
        if (emitted !== got) faults.push(`at ${source}, ${name} has emitted ${emitted}, but the getter gives ${got}`)
      })
    }
  }
  updates$.pipe(withLatestFrom(node.peers$)).subscribe(([{ peer, reason }, peers]) => {
    if (!peers.has(peer) && reason !== 'forgotten') faults.push(`peers$ lacks ${peer} at its update`)
  })
  return () => checks
}

const others = ['a', 'b', 'c']
const actions = {
  write: (cluster, name, n) => {
    cluster.gossip(name).set('url', n, { ttlMs: n % 2 === 0 ? 1000 : undefined })
    cluster.gossip(name).namespace('library').set('url', n)
  },
  leave: (cluster, name, n) => {
    cluster.gossip(name).set('url', n)
    cluster.leave(name)
  },
  crash: (cluster, name) => cluster.crash(name),
  restart: (cluster, name, n) => cluster.restart(name).set('url', n),
  partition: (cluster, name) => cluster.network.partition([name]),
  heal: (cluster) => cluster.network.heal(),
  drainWatcher: (cluster) => void cluster.gossip('watcher').drain(),
} satisfies Record<string, (cluster: SimulatedCluster, name: string, n: number) => void>

test('withLatestFrom on a state stream matches its getter, for any sequence of writes and faults [slow]', async () => {
  const step = fc.tuple(
    fc.constantFrom(...(Object.keys(actions) as (keyof typeof actions)[])),
    fc.constantFrom(...others),
    fc.constantFrom(0, 10, 1000, 12_000),
  )
  // With `maxPeers` at 2, a departed peer is forgotten as soon as a third one joins.
  const histories = [fc.array(step, { minLength: 4, maxLength: 10 }), fc.constantFrom(2, 10), fc.nat()] as const
  await fc.assert(
    fc.property(...histories, (history, maxPeers, seed) => {
      const cluster = new SimulatedCluster({ seed })
      for (const node of cluster.startMany(others)) node.set('url', 0)
      const watcher = cluster.prepare('watcher', { seeds: others, options: { limits: { maxPeers } } })
      const faults: string[] = []
      let echoes = 0
      const { peers$, updates$, membership$ } = watcher
      merge(peers$, updates$, membership$, watcher.owner$('job')).subscribe(() => watcher.set('echo', echoes++))
      const checks = checkOrder(watcher, faults)
      cluster.run('watcher')
      for (const [n, [action, name, waitMs]] of history.entries()) {
        actions[cluster.names.includes(name) ? action : 'restart'](cluster, name, n)
        cluster.advanceBy(waitMs)
      }
      cluster.crash('watcher')
      expect([faults.slice(0, 1), checks() > 0]).toEqual([[], true])
    }),
    { numRuns: 20 },
  )
})
