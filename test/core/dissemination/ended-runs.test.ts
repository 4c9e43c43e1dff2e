import { Parts } from '../support/context.js'
import { set } from '../support/make.js'
import { membershipOf, takeRumor } from '../support/membership.js'
import { generationAt } from '../support/settings.js'

describe('a status rumor about an earlier generation', () => {
  it('is dropped when the peer restarts', () => {
    const parts = new Parts({ rumorFanout: 3, rumorRepeats: 2 })
    const { news } = membershipOf(parts)
    parts.meet('other')
    news.spreadStatus(parts.meet('p', { generation: generationAt(0) }))
    parts.meet('p', { generation: generationAt(20_000), entries: [set(1, 'k', 'x'.repeat(9000))] })
    news.spread('p', 0)
    parts.nowMs = news.nextPushMs
    news.push()
    const [push] = takeRumor(parts)
    expect(push?.said.deltas.map(({ name }) => name)).toEqual(['p'])
  })
})
