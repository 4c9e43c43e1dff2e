import type * as Patches from '../../../src/features/entities/cluster/patches.js'
import { Games, initial } from './games.js'

/** For each of the next patches that arrive, whether the receiver has another state than the sender thinks. */
const mockMisfits: boolean[] = []

jest.mock('../../../src/features/entities/cluster/patches.js', () => {
  const actual = jest.requireActual<typeof Patches>('../../../src/features/entities/cluster/patches.js')
  const applyUpdate: typeof actual.applyUpdate = (before, update) => {
    const isMisfit = typeof update === 'object' && update !== null && mockMisfits.shift() === true
    return actual.applyUpdate(isMisfit ? `"${before}` : before, update)
  }
  return { ...actual, applyUpdate }
})

test('entities recover from a patch that does not fit its receiver', async () => {
  const games = new Games({})
  const seen: string[] = []
  await games.settle(games.latest.dispatch('x', 'note', 'x'.repeat(2000)))
  const subscriber = games.cluster.names.findLast((host) => host !== games.hostOfOwner('x'))!
  games
    .on(subscriber)
    .state$('x')
    .subscribe(({ log } = initial) => seen.push(log.slice(1).join()))
  for (const [line, misfits] of Object.entries({ a: [true], b: [false], c: [false] })) {
    await games.cluster.advanceByAsync(1500)
    mockMisfits.splice(0, Infinity, ...misfits)
    await games.settle(games.latest.dispatch('x', 'note', line))
  }
  games.cluster.crash(games.hostOfOwner('x'))
  await games.until(() => seen.length >= 4)
  expect([(await games.logOf('x'))?.slice(1), seen]).toEqual([
    ['a', 'b', 'c'],
    ['', 'a', 'a,b', 'a,b,c'],
  ])
})
