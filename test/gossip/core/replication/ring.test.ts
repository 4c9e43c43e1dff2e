import * as fc from 'fast-check'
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

/** Returns the path to every node in the root's tree, leaving the root itself out of each path. */
const pathsFrom = (root: string, members: readonly string[], path: string[] = []): string[][] =>
  namesOf(ringOf(path.at(-1) ?? root, members).childrenFor(root)).flatMap((child) => [
    [...path, child],
    ...pathsFrom(root, members, [...path, child]),
  ])

describe('when all nodes know the same members,', () => {
  test('a broadcast tree reaches every other node exactly once, in at most log4(n) hops', () =>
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

  test("the paths to a node and its two successors are disjoint, so two faulty nodes can't block all three", () =>
    fc.assert(
      fc.property(clusters, (members) => {
        const [root = '', ...others] = members
        const paths = new Map(pathsFrom(root, members).map((path) => [path.at(-1), path]))
        for (const name of others) {
          const neighbors = [name, ...namesOf(ringOf(name, members).successors)]
          // The root's successors are its children, so they don't depend on any other node.
          if (neighbors.includes(root)) continue
          const onPaths = neighbors.flatMap((neighbor) => paths.get(neighbor)!)
          expect([neighbors.length, new Set(onPaths).size]).toEqual([3, onPaths.length])
        }
      }),
      runs,
    ))

  test('whichever member is the root, a node only sends to peers that are its children in its own tree', () =>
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

test('a broadcast reaches all nodes despite differing views, if each view has the successor and at most one dead node', () =>
  fc.assert(
    fc.property(clusters, fc.iterator(fc.boolean(), { minLength: Infinity }), (members, coins) => {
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

test('all nodes agree on the ring order of two names with the same hash', () => {
  const members = ['costarring', 'liquid', 'other']
  const nextOfEach = members.map((own) => ringOf(own, members).successors[0]!.name)
  expect(nextOfEach.sort()).toEqual(members)
})
