import type { FlatOptions } from '../../../src/gossip/node/options/config.js'
import { RecordedCluster } from '../clusters/recorded-cluster.js'
import { hosts } from '../clusters/support.js'

/**
 * Starts a cluster. Its `roundsWithin` function advances time and returns the live peers contacted, by node and round.
 */
const started = (size: number, settings: FlatOptions = {}) => {
  const cluster = new RecordedCluster(settings)
  const nodes = cluster.startMany(hosts(size))
  cluster.runUntilSettled()
  const roundsWithin = (ms: number): string[][][] => {
    const rounds = nodes.map((): string[][] => [])
    const subscriptions = nodes.map(({ rounds$ }, i) =>
      rounds$.subscribe(({ contacts }) =>
        rounds[i]!.push(contacts.filter(({ reason }) => reason === 'live').map(({ address }) => address.host)),
      ),
    )
    cluster.advanceBy(ms)
    for (const subscription of subscriptions) subscription.unsubscribe()
    return rounds
  }
  return { cluster, roundsWithin }
}

/** Returns the fraction of contacts that went to a peer other than the last four that the node contacted. */
const shareOfStrangers = (rounds: readonly string[][][]): number => {
  const isStranger = rounds.flatMap((ofNode) => {
    const contacted = ofNode.flat()
    return contacted.slice(4).map((name, i) => !contacted.slice(i, i + 4).includes(name))
  })
  return isStranger.filter(Boolean).length / isStranger.length
}

describe("HyParView's active view (Leitão et al. 2007): a node's partners", () => {
  it('are contacted round-robin, replaced occasionally, and dropped when they crash [slow]', () => {
    // Nodes that don't push never rest, so they keep using their view.
    const { cluster, roundsWithin } = started(16, { rumorFanout: 0 })
    const share = shareOfStrangers(roundsWithin(30_000))
    expect(share).toBeGreaterThan(0.01)
    expect(share).toBeLessThan(0.3)
    cluster.crash('n5')
    cluster.advanceBy(3000)
    expect(roundsWithin(5000).flat(2)).not.toContain('n5')
  })

  it('are disabled by `partners: 0` [slow]', () => {
    expect(shareOfStrangers(started(16, { partners: 0 }).roundsWithin(10_000))).toBeGreaterThan(0.6)
  })

  it("don't stop a round from contacting `fanout` distinct peers, even if there are fewer partners", () => {
    const rounds = started(12, { partners: 2, fanout: 5 }).roundsWithin(3000).flat()
    expect(new Set(rounds.map((contacts) => new Set(contacts).size))).toEqual(new Set([5]))
  })
})
