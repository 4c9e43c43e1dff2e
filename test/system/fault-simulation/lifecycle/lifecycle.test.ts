import { violationsIn } from './search.js'

describe.each([
  ['leaves', "a leaving node's writes reach a peer, or the node reports them"],
  ['starts', "a node is ready only once it has the running members' keys"],
  ['joins', "a new node doesn't take another new node's partial copy for a whole one"],
  ['backlogs', 'a lease behind a backlog expires if, and only if, its writer abandons it'],
] as const)('random %s', (kind, property) => {
  test(property, () => expect(violationsIn(kind, 2)).toEqual([]))
  test(`${property}, in 100 histories [slow]`, () => expect(violationsIn(kind, 100)).toEqual([]), 120_000)
})
