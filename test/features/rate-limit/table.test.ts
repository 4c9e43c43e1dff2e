import * as fc from 'fast-check'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { from } from 'rxjs'
import { Cluster, type Member } from '../../../src/features/rate-limit/cluster.js'
import { Table } from '../../../src/features/rate-limit/table.js'

const member = fc.record({
  name: fc.constantFrom('a', 'b', 'c', 'd', 'e', 'f'),
  zone: fc.constantFrom('east', 'west', 'north'),
  restarts: fc.nat(1),
  isReady: fc.boolean(),
  isStandingDown: fc.constantFrom(false, false, true),
  isLeaving: fc.constantFrom(false, false, true),
  isLive: fc.constantFrom(true, true, true, false),
})

test('slot placement depends only on the current members, not on the order of membership changes', async () => {
  const cluster = new Cluster(new SimulatedCluster().start('a'), 'rate-limit.api', 'api', 100)
  const placementAfter = (views: readonly Member[][]): string[] => {
    const { slots } = new Table(Object.assign(cluster, { members$: from(views) }))
    return slots.map(({ owner, replicas }) => [owner, ...replicas.map(({ name, id }) => `${name}${id}`).sort()].join())
  }
  const isOrderless = fc.property(fc.array(member, { minLength: 4, maxLength: 12 }), (changes) => {
    const views: Member[][] = []
    for (const changed of changes) {
      const others = views.at(-1)?.filter(({ name }) => name !== changed.name) ?? []
      const id = 2 * changed.name.charCodeAt(0) + changed.restarts
      views.push(changed.isLive ? [...others, { ...changed, id }] : others)
    }
    expect(placementAfter(views)).toEqual(placementAfter(views.slice(-1)))
  })
  await fc.assert(isOrderless, { numRuns: 25 })
})

test('a process that stands down owns no slot, but is still the backup', () => {
  const cluster = new Cluster(new SimulatedCluster().start('a'), 'rate-limit.api', 'api', 100)
  const members: Member[] = [
    { name: 'b', id: 1, zone: 'east', isReady: true, isStandingDown: false, isLeaving: false },
    { name: 'c', id: 2, zone: 'east', isReady: false, isStandingDown: true, isLeaving: false },
  ]
  const { slots } = new Table(Object.assign(cluster, { members$: from([members]) }))
  const placements = slots.map(({ owner, holders }) => `${owner} of ${holders.map(({ name }) => name).join()}`)
  expect(new Set(placements)).toEqual(new Set(['b of b,c']))
})
