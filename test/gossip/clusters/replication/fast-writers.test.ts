import type { Delta } from '../../../../src/gossip/core/state/messages/message.js'
import { delta, row, set } from '../../core/support/make.js'
import { RecordedCluster } from '../recorded-cluster.js'

/** A value large enough that the reader only has room for six. */
const large = 'x'.repeat(15_000)

/** Creates a reader that never catches up: each delta from the writer adds one key and announces that there's more. */
const behindWriter = () => {
  const cluster = new RecordedCluster({ maxStateBytes: 100_000 })
  const [reader, writer] = cluster.join('reader', 'writer')
  cluster.pause('writer')
  let heartbeat = 0
  // The rising heartbeat refutes any suspicion, so the paused writer stays alive.
  const tell = (part: Partial<Delta>): void => {
    heartbeat += 1000
    reader.tell(writer.delta({ toVersion: part.entries?.at(-1)?.version ?? 0, ...part, heartbeat }))
  }
  const trail = (fromVersion: number, seconds: number, gcVersion = 0): void => {
    for (let version = fromVersion + 1; version <= fromVersion + seconds; version++) {
      const entries = [set(version, `k${version}`)]
      tell({ gcVersion, fromVersion: version - 1, entries, senderMaxVersion: version + 1 })
      cluster.advanceBy(1000)
    }
  }
  /** Leaves the reader at version 4 of a resync that has confirmed `kept`, but not `old`. */
  const beginResync = (): void => {
    tell({ entries: [set(1, 'old', large), set(2, 'kept')] })
    tell({ gcVersion: 3, entries: [set(2, 'kept'), set(4, 'k4')], senderMaxVersion: 5 })
  }
  const keys = () => Object.keys(reader.valuesOf('writer') ?? {})
  const passedOn = () =>
    reader
      .replyTo([row({ name: 'teller' })])
      .deltas.flatMap(({ name, entries }) => (name === 'writer' ? entries.map(({ key }) => key) : []))
  return { cluster, reader, writer, tell, trail, beginResync, keys, passedOn }
}

test('isCurrent$ stops waiting after 20 rounds if the replica never completes, and the node reports it', () => {
  const { cluster, reader, writer, trail } = behindWriter()
  const states: boolean[] = []
  trail(0, 1)
  reader.gossip
    .namespace('test')
    .isCurrent$('writer')
    .subscribe((isCurrent) => states.push(isCurrent))
  cluster.advanceBy(10)
  // This digest includes the reader's latest heartbeat, so it counts as the answer to the catch-up.
  trail(1, 2)
  const { name, generation, heartbeat } = reader.state.own
  const rows = [row({ name: 'writer', generation: writer.state.own.generation }), row({ name, generation, heartbeat })]
  reader.replyTo(rows, { sender: writer.sender, complete: false })
  trail(3, 17)
  expect(states).toEqual([false])
  trail(20, 4)
  expect(states).toEqual([false, true])
  expect(reader.reported('replication-lag').at(-1)?.message).toContain('gave up waiting')
})

test("a reader that trails its writer by a constant delay doesn't report replication-lag", () => {
  const { reader, trail } = behindWriter()
  trail(0, 90)
  expect(reader.reported('replication-lag')).toEqual([])
  expect(reader.gossip.stats.replicationLagMs).toBeLessThanOrEqual(1000)
})

test('a resyncing reader with no old values reports replication-lag only once', () => {
  const { reader, tell, trail } = behindWriter()
  tell({ gcVersion: 3, entries: [set(4, 'k4')], senderMaxVersion: 5 })
  trail(4, 120, 3)
  expect(reader.reported('replication-lag')).toMatchObject([{ peer: 'writer' }])
})

describe("if a resync can't catch up with the writer, the reader", () => {
  it('reports replication-lag once a minute, until the resync completes and removes the deleted values', () => {
    const { reader, tell, trail, beginResync, keys } = behindWriter()
    beginResync()
    trail(4, 100, 3)
    expect(reader.reported('replication-lag')).toHaveLength(2)
    tell({ gcVersion: 3, fromVersion: 104, entries: [set(105, 'last')] })
    expect(keys().slice(0, 2)).toEqual(['kept', 'k4'])
    trail(105, 100, 3)
    expect(reader.reported('replication-lag')).toHaveLength(2)
  })

  it('keeps an unconfirmed old value, since the writer may have just rewritten it', () => {
    const { trail, beginResync, keys } = behindWriter()
    beginResync()
    trail(4, 30, 3)
    expect(keys()).toContain('old')
  })

  it("starts sharing the writer's values with peers after 20 rounds, except for unconfirmed old ones", () => {
    const { trail, beginResync, passedOn } = behindWriter()
    beginResync()
    trail(4, 18, 3)
    expect(passedOn()).toEqual([])
    trail(22, 5, 3)
    expect(passedOn().slice(0, 3)).toEqual(['kept', 'k4', 'k5'])
  })

  it('shares what it has, without reporting replication-lag, if the writer crashed before sending the rest', () => {
    const { cluster, reader, trail, beginResync, passedOn } = behindWriter()
    beginResync()
    trail(4, 1, 3)
    cluster.crash('writer')
    cluster.advanceBy(28_000)
    expect([passedOn(), reader.reported('replication-lag')]).toEqual([['kept', 'k4', 'k5'], []])
  })

  describe('responds to a lack of space for another peer', () => {
    const other = delta({ name: 'other', entries: [1, 2, 3, 4, 5, 6].map((i) => set(i, `k${i}`, large)) })

    it('by dropping its unconfirmed old values', () => {
      const { reader, trail, beginResync, keys } = behindWriter()
      beginResync()
      trail(4, 25, 3)
      reader.tell(other)
      expect([keys().slice(0, 2), reader.gossip.entries('other').size]).toEqual([['kept', 'k4'], 6])
    })

    it('by declining that peer, rather than dropping values that a restarted resync has yet to re-read', () => {
      const { reader, tell, trail, beginResync, keys } = behindWriter()
      beginResync()
      trail(4, 25, 3)
      tell({ gcVersion: 50, senderMaxVersion: 60 })
      reader.tell(other)
      expect([keys().slice(0, 2), reader.state.peers.declined]).toEqual([['old', 'kept'], ['other']])
    })
  })
})
