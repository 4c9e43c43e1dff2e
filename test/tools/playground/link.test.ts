import * as fc from 'fast-check'
import { DamagedLinkError, formatRun, parseRun } from '../../../docs/site/playground/run/link.js'
import { runs } from './runs.js'

test('a playground run round-trips through its link', async () => {
  await fc.assert(fc.property(runs, (run) => expect(parseRun(formatRun(run))).toEqual(run)))
})

test('parseRun rejects a truncated link', async () => {
  const isRefused = (link: string, length: number) =>
    expect(() => parseRun(link.slice(0, length % link.length))).toThrow(DamagedLinkError)
  await fc.assert(fc.property(runs.map(formatRun), fc.nat(), isRefused))
})

test.each([
  ['seed=1&nodes=11&end=9&do=&watch=ada', 'the number of nodes must be a whole number from 3 to 10'],
  ['seed=1&nodes=3&end=1e9&do=&watch=ada', 'the end time must be a whole number from 0 to 600000'],
  ['seed=1&nodes=3&end=9&do=&watch=eve', 'it names a node other than ada, bob, cem'],
  ['seed=1&nodes=3&end=9&do=5-heal&watch=ada', '"the network heals" is not possible at 0.0 s'],
  ['seed=1&nodes=3&end=9&do=5-crash-bob,6-write-bob&watch=ada', '"bob writes a value" is not possible'],
  ['seed=1&nodes=3&end=9&do=5-write-bob,4-write-bob&watch=ada', "an action's time must be a whole number from 5 to 9"],
  ['seed=1&nodes=3&end=9&do=5-constructor-bob&watch=ada', 'it has an unknown action'],
  [`seed=1&nodes=3&end=9&do=${Array(501).fill('5-write-bob').join()}&watch=ada`, 'it has more than 500 actions'],
])('parseRun explains why a damaged link is invalid (case %#)', (link, reason) => {
  expect(() => parseRun(link)).toThrow(reason)
})
