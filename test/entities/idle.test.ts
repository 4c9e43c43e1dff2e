import { CounterFleet, ids } from './counter-fleet.js'

test('an idle entity is deleted unless it has a subscriber', async () => {
  const fleet = new CounterFleet(['a', 'b'], { idleMs: 2000 })
  const addToBoth = () => fleet.settle(['idle', 'watched'].map((id) => fleet.on('a').dispatch(id, 'add', 1)))
  fleet.on('b').state$('watched').subscribe()
  await addToBoth()
  fleet.cluster.advanceBy(4000)
  expect(await addToBoth()).toEqual([1, 2])
})

test('state$ does not go back if it begins while its entity is being deleted [slow]', async () => {
  const fleet = new CounterFleet(['a', 'b'], { idleMs: 2000 }, { link: { latencyMs: 100 } })
  const seen = new Map(ids.slice(0, 20).map((id) => [id, [] as number[]]))
  const addToAll = () => fleet.settle([...seen.keys()].map((id) => fleet.on('a').dispatch(id, 'add', 1)))
  await addToAll()
  await fleet.cluster.advanceByAsync(1500)
  for (const [id, counts] of seen) {
    fleet
      .on('a')
      .state$(id)
      .subscribe((count = 0) => counts.push(count))
    await fleet.cluster.advanceByAsync(90)
  }
  await fleet.cluster.advanceByAsync(1000)
  await addToAll()
  await fleet.cluster.advanceByAsync(1000)
  expect(new Set([...seen.values()].map(String))).toEqual(new Set(['0,1', '1,2']))
})

test('the idle time of an entity continues when it moves', async () => {
  const fleet = new CounterFleet(['a'], { idleMs: 200_000 })
  await fleet.addToAll('a')
  fleet.cluster.advanceBy(150_000)
  fleet.start('b')
  fleet.cluster.advanceBy(1000)
  await fleet.leave('a')
  fleet.cluster.advanceBy(90_000)
  expect(await fleet.addToAll('b')).toEqual([1])
})
