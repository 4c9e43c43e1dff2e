import type { GossipNode } from '../../../src/gossip/core/node.js'
import type { Effect } from '../../../src/gossip/core/state/journal.js'
import { seededRandom } from '../../../src/lib/random.js'
import { unhandledDuring } from '../../support/unhandled.js'
import { delta, set } from './support/make.js'
import { nodeOf, rumor } from './support/scene.js'
import { at } from './support/settings.js'

/** Wakes the node at each time it asks for, or `earlyMs` sooner, until `endMs`. Returns the effects. */
const runUntil = (node: GossipNode, endMs: number, earlyMs = 0): Effect[] => {
  const effects: Effect[] = []
  while (node.nextWakeMs < endMs)
    effects.push(...node.step({ kind: 'wake' }, at(Math.max(0, node.nextWakeMs - earlyMs))))
  return effects
}

test('a node produces the same effects given the same inputs and random seed', () => {
  const run = (seed: number): Effect[] => {
    const node = nodeOf(seededRandom(seed), ['s', 't'])
    for (const name of 'pqr') node.step({ kind: 'message', ...rumor(name, { deltas: [delta({ name })] }) }, at(0))
    return runUntil(node, 20_000)
  }
  expect(run(1).filter(({ kind }) => kind === 'membership')).toHaveLength(3) // all three peers were declared failed
  expect(run(1)).toEqual(run(1))
  expect(run(1)).not.toEqual(run(2))
})

test.each<[string, (node: GossipNode) => unknown]>([
  ['a timer', (node) => runUntil(node, 2000)],
  ['an input', (node) => node.step({ kind: 'moved', address: { host: 'new', port: 1 } }, at(0))],
])('an error triggered by %s makes that step and later ones throw, instead of going unhandled', async (_, act) => {
  let random = seededRandom(1)
  const unhandled = await unhandledDuring(() => {
    const node = nodeOf(() => random(), ['s'])
    random = () => {
      throw new Error('no entropy')
    }
    expect(() => act(node)).toThrow('no entropy')
    expect(() => node.step({ kind: 'suspected', peer: 'unknown' }, at(2000))).toThrow('no entropy')
  })
  expect(unhandled).toEqual([])
})

test("a seed is still retried, and the step doesn't hang, if the node wakes a fraction of a microsecond early", () => {
  const attempts = (earlyMs: number): number =>
    runUntil(nodeOf(seededRandom(1), ['s']), 9500, earlyMs).filter(({ kind }) => kind === 'send').length
  expect(attempts(0.0005)).toBe(attempts(0))
})

test("a peer's first lease doesn't expire during a burst of inputs, even if it arrives after the timers became late", () => {
  const node = nodeOf()
  node.step({ kind: 'message', ...rumor('p', { deltas: [delta({ name: 'p' })] }) }, at(0))
  const effects: Effect[] = []
  const lease = rumor('p', { deltas: [delta({ name: 'p', entries: [set(1, 'lease', 1, 1000)] })] })
  for (let ms = 10; ms < 5000; ms += 10)
    effects.push(
      ...node.step(ms === 2000 ? { kind: 'message', ...lease } : { kind: 'suspected', peer: 'unknown' }, at(ms)),
    )
  expect(effects.flatMap((effect) => (effect.kind === 'update' ? effect.update.kind : []))).toEqual(['set'])
})
