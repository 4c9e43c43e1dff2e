import { messageBytes } from '../../../src/network/wire/codec.js'
import { Parts } from '../support/context.js'
import { set } from '../support/make.js'
import { membershipOf, takeRumor } from '../support/membership.js'

/** A node with `count` peers whose names have `nameLength` characters. Another node suspects each of them. */
const suspecting = (count: number, nameLength: number) => {
  const parts = new Parts({ rumorFanout: 3, rumorRepeats: 1, maxMessageBytes: 4096 })
  const names = Array.from({ length: count }, (_, i) => `p${i}-`.padEnd(nameLength, 'x'))
  const { dissemination } = membershipOf(parts)
  for (const name of names) dissemination.spreadStatus(parts.meet(name))
  for (const name of names)
    parts.peers.get(name)?.suspect({ heartbeat: 50, unansweredBy: ['q'], unreachableFrom: [] }, 0)
  const pushes = () => {
    parts.nowMs = Math.max(20, dissemination.nextPushMs)
    dissemination.push()
    return [...new Set(takeRumor(parts).map(({ said }) => said))]
  }
  return { parts, names, dissemination, pushes }
}

describe('suspicions in rumors', () => {
  it('are split over several messages if necessary', () => {
    const { names, dissemination, pushes } = suspecting(30, 100)
    const told: string[] = []
    for (let i = 0; i < 10 && dissemination.nextPushMs < Infinity; i++) {
      for (const message of pushes()) {
        expect(messageBytes(message)).toBeLessThanOrEqual(2048)
        told.push(...(message.suspicions ?? []).map(({ name }) => name))
      }
    }
    expect(told).toHaveLength(30)
    expect(new Set(told)).toEqual(new Set(names))
    expect(dissemination.nextPushMs).toBe(Infinity)
  })

  it('leave half of the budget to other rumors', () => {
    const { parts, dissemination, pushes } = suspecting(30, 100)
    parts.meet('other', { status: 'left', entries: [set(1, 'k', 'x'.repeat(700))] })
    dissemination.spread('other')
    const [message] = pushes()
    expect(message?.deltas).toMatchObject([{ name: 'other', fromVersion: 0 }])
    expect(message?.suspicions?.length).toBeGreaterThan(3)
  })

  it('are dropped if a single one does not fit', () => {
    const { dissemination, pushes } = suspecting(1, 1500)
    expect(pushes()).toEqual([])
    expect(dissemination.nextPushMs).toBe(Infinity)
  })

  it('are pushed even if `rumorFanout` is 0', () => {
    const { parts, dissemination } = suspecting(0, 0)
    Object.assign(parts.context.settings, { rumorFanout: 0 })
    dissemination.spreadStatus(parts.meet('p'))
    expect(dissemination.nextPushMs).toBeLessThan(Infinity)
  })
})
