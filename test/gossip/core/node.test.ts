import type { GossipNode } from '../../../src/gossip/core/node.js'
import type { Effect } from '../../../src/gossip/core/state/journal.js'
import { seededRandom } from '../../../src/lib/random.js'
import { unhandledDuring } from '../../support/unhandled.js'
import { delta } from './support/make.js'
import { nodeOf, rumor } from './support/scene.js'
import { at } from './support/settings.js'

/** Wakes the node whenever it wants, or a little earlier. Returns the effects. */
const runUntil = (node: GossipNode, endMs: number, earlyMs = 0): Effect[] => {
  const effects: Effect[] = []
  while (node.nextWakeMs < endMs)
    effects.push(...node.step({ kind: 'wake' }, at(Math.max(0, node.nextWakeMs - earlyMs))))
  return effects
}

test('the same inputs and random numbers give the same effects', () => {
  const run = (seed: number): Effect[] => {
    const node = nodeOf(seededRandom(seed), ['s', 't'])
    for (const name of 'pqr') node.step({ kind: 'message', ...rumor(name, { deltas: [delta({ name })] }) }, at(0))
    return runUntil(node, 20_000)
  }
  expect(run(1).filter(({ kind }) => kind === 'membership')).toHaveLength(3) // each peer has failed
  expect(run(1)).toEqual(run(1))
  expect(run(1)).not.toEqual(run(2))
})

test.each<[string, (node: GossipNode) => unknown]>([
  ['a timer', (node) => runUntil(node, 2000)],
  ['an input', (node) => node.step({ kind: 'moved', address: { host: 'new', port: 1 } }, at(0))],
])(
  'an error in the stream of %s makes this and each later step throw, and never reaches the process',
  async (_, act) => {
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
  },
)

test('a wake that comes a fraction of a microsecond early ends the backoff of a seed, and the step returns', () => {
  const attempts = (earlyMs: number): number =>
    runUntil(nodeOf(seededRandom(1), ['s']), 9500, earlyMs).filter(({ kind }) => kind === 'send').length
  expect(attempts(0.0005)).toBe(attempts(0))
})
