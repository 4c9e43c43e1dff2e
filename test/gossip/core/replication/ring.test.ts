import fc from 'fast-check'
import { Ring } from '../../../../src/gossip/core/state/peers/ring.js'

const runs = { numRuns: 15 }

const clusters = fc
  .record({ prefix: fc.string(), size: fc.integer({ min: 4, max: 70 }) })
  .map(({ prefix, size }) => Array.from({ length: size }, (_, i) => `${prefix}${i}`))

const ringOf = (own: string, members: readonly string[]) =>
  new Ring(
    own,
    members.filter((name) => name !== own).map((name) => ({ name })),
  )

const namesOf = (peers: readonly { name: string }[]): string[] => peers.map(({ name }) => name)

/** Each path from the root to a node of its tree, without the root. */
const pathsFrom = (root: string, members: readonly string[], path: string[] = []): string[][] =>
  namesOf(ringOf(path.at(-1) ?? root, members).childrenFor(root)).flatMap((child) => [
    [...path, child],
    ...pathsFrom(root, members, [...path, child]),
  ])

describe('among nodes that know the same members', () => {
  test('a tree reaches each other node once, in at most log4(n) hops', () =>
    fc.assert(
      fc.property(clusters, (members) => {
        const [root = '', ...others] = members
        const paths = pathsFrom(root, members)
        expect(paths.map((path) => path.at(-1)!).sort()).toEqual(others.sort())
        expect(Math.max(...paths.map(({ length }) => length))).toBeLessThanOrEqual(
          Math.ceil(Math.log2(members.length) / 2),
        )
      }),
      runs,
    ))

  test('the paths to a node and to its two successors share no node, so one repair bypasses any two faulty nodes', () =>
    fc.assert(
      fc.property(clusters, (members) => {
        const [root = '', ...others] = members
        const paths = new Map(pathsFrom(root, members).map((path) => [path.at(-1), path]))
        for (const name of others) {
          const neighbors = [name, ...namesOf(ringOf(name, members).successors)]
          // The successors of the root are its children, and depend on no other node.
          if (neighbors.includes(root)) continue
          const onPaths = neighbors.flatMap((neighbor) => paths.get(neighbor)!)
          expect([neighbors.length, new Set(onPaths).size]).toEqual([3, onPaths.length])
        }
      }),
      runs,
    ))

  test('a node sends only to the children of its own tree, whichever member is the root', () =>
    fc.assert(
      fc.property(clusters, (members) => {
        const [own = ''] = members
        const ring = ringOf(own, members)
        const targets = [...ring.successors, ...members.flatMap((root) => ring.childrenFor(root))]
        expect(new Set(targets)).toEqual(new Set(ring.childrenFor(own)))
      }),
      runs,
    ))
})

test('news reaches all nodes although their views differ, if each knows the next member and at most one that is gone', () =>
  fc.assert(
    fc.property(clusters, fc.infiniteStream(fc.boolean()), (members, coins) => {
      const [root = ''] = members
      const reached = new Set([root])
      for (const own of reached) {
        const next = ringOf(own, members).successors[0]?.name
        const view = [...members, `gone ${own}`].filter(
          (name) => name === root || name === next || coins.next().value === true,
        )
        const ring = ringOf(own, view)
        for (const { name } of [...ring.childrenFor(root), ...ring.successors])
          if (members.includes(name)) reached.add(name)
      }
      expect(reached.size).toBe(members.length)
    }),
    runs,
  ))

test('two names with the same hash have the same order on all nodes', () => {
  const members = ['costarring', 'liquid', 'other']
  const nextOfEach = members.map((own) => ringOf(own, members).successors[0]!.name)
  expect(nextOfEach.sort()).toEqual(members)
})
