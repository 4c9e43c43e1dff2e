import { deltasIn, RecordedCluster } from '../clusters/recorded-cluster.js'
import { hosts } from '../clusters/support.js'
import { delta } from '../core/support/make.js'

describe('rumor mongering with a counter (Demers et al. 1987, section 1.4): rumors about new peers', () => {
  /**
   * Tells a about the given unreachable peers, 5 ms apart. Returns the peer names in each rumor that a sends to b, up
   * to 0.5 s later.
   */
  const rumorsAbout = (...names: readonly string[]) => {
    const cluster = new RecordedCluster({ rumorFanout: 10 })
    const [a] = cluster.join('a', 'b')
    cluster.network.partition(names)
    const sent = cluster.recordMessages()
    for (const name of names) {
      a.tell(delta({ name }))
      cluster.advanceBy(5)
    }
    cluster.advanceBy(500)
    const rumors = sent.filter(({ from, to, message }) => from === 'a' && to === 'b' && message.type === 'rumor')
    return rumors.map((rumor) =>
      deltasIn([rumor])
        .map(({ name }) => name)
        .sort(),
    )
  }

  it('are pushed `rumorRepeats` times', () => {
    expect(rumorsAbout('p')).toEqual([['p'], ['p'], ['p']])
  })

  it('are combined into one message', () => {
    expect(rumorsAbout(...hosts(3))).toContainEqual(hosts(3))
  })
})
