import { BehaviorSubject } from 'rxjs'
import type { Gossip } from '../../../../src/gossip/node/contract/types.js'
import type { Diagnostic, MembershipEvent } from '../../../../src/gossip/index.js'
import { type ClusterKey, generateKey, readKey } from '../../../../src/gossip/network/security/keyring.js'
import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'

const oldKey = generateKey()
const newKey = generateKey()
const idOf = (key: string): string => (readKey(key) as ClusterKey).id
const names = ['a', 'b', 'c', 'd', 'e']

/**
 * Starts a cluster in which each node has its own stream of keys, and records its diagnostics and membership events.
 */
const start = (keys: readonly string[]) => {
  const cluster = new SimulatedCluster({ seed: 3, link: { latencyMs: 2, jitterMs: 5 } })
  const keysOf = new Map(names.map((name) => [name, new BehaviorSubject(keys)]))
  const diagnostics: Diagnostic[] = []
  const events: MembershipEvent[] = []
  for (const name of names) {
    const node = cluster.prepare(name, { options: { encryptionKeys: keysOf.get(name)! } })
    node.diagnostics$.subscribe((diagnostic) => diagnostics.push(diagnostic))
    node.membership$.subscribe((event) => events.push(event))
    cluster.run(name)
  }
  const gossips = names.map((name) => cluster.gossip(name))
  expect(cluster.runUntil(() => gossips.every(({ peers }) => peers.size === names.length - 1), 20_000)).toBeDefined()
  return { cluster, keysOf, gossips, diagnostics, events }
}

describe('in a running cluster,', () => {
  test.each<[string, ...(readonly string[])[]]>([
    ['enabling encryption', ['plain'], ['plain', oldKey], [oldKey, 'plain'], [oldKey]],
    ['rotating a key', [oldKey], [oldKey, newKey], [newKey, oldKey], [newKey]],
    ['disabling encryption', [oldKey], [oldKey, 'plain'], ['plain', oldKey], ['plain']],
  ])('%s causes no rejected messages or failures if the nodes apply each step in turn [slow]', (_, first, ...steps) => {
    const { cluster, keysOf, gossips, diagnostics, events } = start(first)
    let written = 0
    for (const step of steps) {
      for (const name of cluster.random() < 0.5 ? names : names.toReversed()) {
        keysOf.get(name)!.next(step)
        for (let i = 0; i < 5; i++) {
          for (const gossip of gossips) gossip.set('count', ++written)
          cluster.advanceBy(100)
        }
      }
      expect(cluster.runUntil(() => gossips.every((node) => othersOf(node).size === 0), 10_000)).toBeDefined()
    }
    const isInStep = (): boolean =>
      gossips.every((a) => gossips.every((b) => a === b || b.value(a.name, 'count') === a.get('count')))
    expect(cluster.runUntil(isInStep, 1000)).toBeDefined()
    expect(diagnostics).toEqual([])
    expect(events.filter(({ kind }) => kind !== 'joined')).toEqual([])
  })

  test("otherKeys$ lists the live peers whose keys differ from the node's own", () => {
    const { cluster, keysOf, gossips } = start([oldKey])
    const told: unknown[] = []
    gossips[0]!.otherKeys$.subscribe((others) => told.push(Object.fromEntries(others)))
    for (const name of ['a', 'b', 'd', 'e']) keysOf.get(name)!.next([oldKey, newKey])
    cluster.advanceBy(3000)
    expect(told[0]).toEqual({})
    expect(told.at(-1)).toEqual({ 'c:7000': [idOf(oldKey)] })
    keysOf.get('c')!.next([oldKey, newKey])
    cluster.advanceBy(3000)
    expect(told.at(-1)).toEqual({})
  })

  test('nodes send only encrypted messages once a key moves ahead of "plain" in the list', () => {
    const { cluster, keysOf } = start(['plain', oldKey])
    const sent: (string | undefined)[] = []
    for (const name of names) keysOf.get(name)!.next([oldKey, 'plain'])
    cluster.network.intercept((encoded) => void sent.push(typeof encoded))
    cluster.advanceBy(5000)
    expect(new Set(sent)).toEqual(new Set(['object']))
  })
})

const othersOf = ({ otherKeys$ }: Pick<Gossip<object>, 'otherKeys$'>): ReadonlyMap<string, unknown> => {
  let others: ReadonlyMap<string, unknown> = new Map([['nothing emitted', undefined]])
  otherKeys$
    .subscribe((now) => {
      others = now
    })
    .unsubscribe()
  return others
}
