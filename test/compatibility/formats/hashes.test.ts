// Different releases in the same cluster must agree on where data lives, so these results must not change within a
// protocol version.
import { fnv, highestScoring, mixed, rankedByScore } from '../../../src/lib/pure/hash.js'
import { RecordedCluster } from '../../gossip/clusters/recorded-cluster.js'

test.each([
  { text: '', hash: 0x811c9dc5, mix: 0xab3e7c0b },
  { text: 'a', hash: 0xe40c292c, mix: 0x1a80b1b3 },
  { text: 'foobar', hash: 0xbf9cf968, mix: 0x0c0da6dc },
  { text: 'zoë', hash: 0x167d0bf7, mix: 0xddcefcb5 },
  { text: '😀', hash: 0xcb31c4b8, mix: 0x6a85a426 },
])('the FNV hash of "$text" is pinned, both before and after mixing', ({ text, hash, mix }) => {
  expect(fnv(text) >>> 0).toBe(hash)
  expect(mixed(fnv(text))).toBe(mix)
})

const names = ['ada', 'bob', 'cleo', '10.0.0.1:9000', 'zoë']
const rankings = [
  { key: '', ranking: ['bob', 'zoë', 'ada', 'cleo', '10.0.0.1:9000'] },
  { key: 'leader', ranking: ['bob', 'ada', '10.0.0.1:9000', 'zoë', 'cleo'] },
  { key: 'room:42', ranking: ['ada', '10.0.0.1:9000', 'zoë', 'bob', 'cleo'] },
  { key: '😀', ranking: ['bob', 'cleo', 'zoë', '10.0.0.1:9000', 'ada'] },
]

test.each(rankings)('the owner ranking for the key "$key" is pinned', ({ key, ranking }) => {
  expect(rankedByScore(key, names)).toEqual(ranking)
  expect(highestScoring(key, names)).toBe(ranking[0])
})

test('owner() and owners() follow the pinned rankings on every node', () => {
  const cluster = new RecordedCluster()
  const nodes = names.map((name, i) => cluster.add(name, { host: `host-${i}` }))
  cluster.advanceBy(5000)
  for (const { gossip } of nodes) {
    expect(rankings.map(({ key }) => ({ key, ranking: gossip.owners(key) }))).toEqual(rankings)
    expect(rankings.map(({ key }) => gossip.owner(key))).toEqual(rankings.map(({ ranking }) => ranking[0]))
  }
})
