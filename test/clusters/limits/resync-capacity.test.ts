import type { Delta } from '../../../src/core/protocol/message.js'
import { Lab } from '../../core/support/lab.js'
import { delta, set } from '../../core/support/make.js'

const large = 'x'.repeat(3000)

describe('a resync whose first entries are collected meanwhile', () => {
  it.each([
    ['keys', { maxKeysPerPeer: 2 }],
    ['bytes', { maxStateBytes: 6500 }],
  ])('completes although the total of %s exceeded the limit', (_, caps) => {
    const lab = new Lab(caps)
    const [a, teller] = [lab.add('a'), lab.add('teller')]
    const { own } = teller.node
    const sender = { name: own.name, address: own.address, generation: own.generation }
    const tell = (...deltas: readonly Delta[]): void =>
      void lab.say(teller, a, { type: 'rumor', cluster: 'test', sender, deltas })
    tell(delta({ entries: [set(1, 'k0')] }))
    const brief = { remainingMs: 1000 }
    const begun = [
      { ...set(6, 'k1', large), ...brief },
      { ...set(7, 'k2', large), ...brief },
    ]
    tell(delta({ gcVersion: 5, toVersion: 7, senderMaxVersion: 9, entries: begun }))
    const rest = [set(8, 'k3', large), set(9, 'k4')]
    tell(delta({ fromVersion: 7, gcVersion: 5, senderMaxVersion: 9, entries: rest }))
    expect(a.node.peers.get('p')?.resync).toBeDefined()
    lab.advance(1000)
    tell(delta({ fromVersion: 7, gcVersion: 7, senderMaxVersion: 9, entries: rest }))
    expect(Object.keys(a.map('p')!)).toEqual(['k3', 'k4'])
  })
})

describe('a resync of a map with too many keys', () => {
  it('stops at the limit of keys, even if the old copy is small', () => {
    const lab = new Lab({ maxKeysPerPeer: 5, maxStateBytes: 5000 })
    const [a, teller] = [lab.add('a'), lab.add('teller')]
    const tell = (...deltas: readonly Delta[]) => lab.tell(teller, a, ...deltas)
    tell(delta({ entries: [set(1, 'k0')] }))
    const begun = [set(6, 'k1'), set(7, 'k2', large), set(8, 'k3'), set(9, 'k4')]
    tell(delta({ gcVersion: 5, toVersion: 9, senderMaxVersion: 20, entries: begun }))
    expect(a.node.peers.get('p')?.resync?.maxVersion).toBe(9)

    // with all of it k2 makes room for k1, but the cap stops it in between, at k6
    const next = [set(10, 'k1', large), set(11, 'k5'), set(12, 'k6'), set(13, 'k2')]
    tell(delta({ fromVersion: 9, gcVersion: 5, toVersion: 20, senderMaxVersion: 20, entries: next }))
    expect(a.node.peers.bytes).toBeLessThanOrEqual(5000)
    expect(a.reported('state-full')).toHaveLength(1)
    expect(a.node.peers.get('p')?.resync?.maxVersion).toBe(9)
  })
})
