import { type Member, outcomeOf, startThree } from './simulated.js'

test('requestAny avoids a node that stands down, which still answers direct requests and, as a last resort, its own', () => {
  const { cluster, a, b, c } = startThree()
  for (const member of [b, c]) member.answer('who', () => member.name)
  cluster.advanceBy(1000)
  const answerersOf = (caller: Member): Set<unknown> => {
    const outcomes = Array.from({ length: 40 }, () => outcomeOf(caller.requestAny('who', null)))
    cluster.advanceBy(500)
    return new Set(outcomes.flat())
  }
  const both = new Set([b.name, c.name])
  expect([a, b].map(answerersOf)).toEqual([both, both])

  const reason = cluster.gossip('b').standDown('overload')
  const direct = outcomeOf(a.request(b.name, 'who', null))
  cluster.advanceBy(500)
  expect([...[a, b].map(answerersOf), direct]).toEqual([new Set([c.name]), new Set([c.name]), [b.name]])

  const other = cluster.gossip('c').standDown('overload')
  cluster.advanceBy(500)
  expect(answerersOf(b)).toEqual(new Set([b.name]))
  const waiting = outcomeOf(a.requestAny('who', null))
  cluster.advanceBy(2000)
  expect(waiting).toEqual([])
  reason.unsubscribe()
  cluster.advanceBy(500)
  other.unsubscribe()
  cluster.advanceBy(500)
  expect([waiting, answerersOf(a)]).toEqual([[b.name], both])
})

test('a node with handlers leaves promptly during a stand-down', async () => {
  const { cluster, b } = startThree()
  b.answer('who', () => b.name)
  const gossip = cluster.gossip('b')
  gossip.standDown('maintenance')
  cluster.advanceBy(1000)
  await cluster.settle(gossip.leave(), 500)
  cluster.advanceBy(100)
  expect(cluster.gossip('a').peers.get(b.name)?.status).toBe('left')
})
