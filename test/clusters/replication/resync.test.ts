import { Lab } from '../../core/support/lab.js'
import type { LabNode } from '../../core/support/lab-node.js'
import { delta } from '../../core/support/make.js'

/** A message holds only a few entries. */
const settings = { maxMessageBytes: 2048, tombstoneGraceMs: 10_000 }
const value = (i: number): string => String(i).padStart(150, 'x')

const keys = 60

/** An owner of many keys, and an observer that missed a deletion which is collected by now. */
const withOneBehind = () => {
  const lab = new Lab(settings)
  const [owner, behind] = [lab.add('owner'), lab.add('behind')]
  for (let i = 0; i < keys; i++) lab.set(owner, `k${i}`, value(i))
  lab.exchange(behind, owner)
  lab.exchange(owner, behind)
  while (behind.node.peers.get('owner')!.maxVersion < keys) lab.exchange(behind, owner)
  lab.delete(owner, 'k3')
  lab.advance(10_000)
  lab.beat(owner)
  lab.wire = [] // the exchange with which the owner wakes from the jump in time
  lab.set(owner, 'k4', 'new')
  return { lab, owner, behind }
}

/** One exchange that goes no further than its three messages. */
const oneExchange = (lab: Lab, from: LabNode, to: LabNode): void => {
  lab.begin(from, to)
  lab.deliverOnce()
  lab.deliverOnce()
  lab.deliverOnce()
  lab.wire = []
}

const replicaAt = (node: LabNode) => node.node.peers.get('owner')!

describe('a resync', () => {
  it('fetches all parts without waiting for a round', () => {
    const { lab, owner, behind } = withOneBehind()
    lab.exchange(behind, owner)
    expect(behind.map('owner')).toEqual(owner.map('owner'))
    expect(replicaAt(behind)).toMatchObject({ resync: undefined, maxVersion: keys + 2, gcVersion: keys + 1 })
    expect(behind.updatesOf('owner').slice(keys)).toEqual([`deleted k3@${keys + 1}`, `set k4@${keys + 2}`])
  })

  it('shows the old map until the new one is whole', () => {
    const { lab, owner, behind } = withOneBehind()
    const before = behind.map('owner')
    oneExchange(lab, behind, owner)
    expect(replicaAt(behind).resync).toBeDefined()
    expect(behind.map('owner')).toEqual(before)
    expect(behind.updates).toHaveLength(keys)
  })

  it('introduces the peer to others meanwhile, without entries', () => {
    const { lab, owner, behind } = withOneBehind()
    oneExchange(lab, behind, owner)
    const newcomer = lab.add('newcomer')
    oneExchange(lab, newcomer, behind)
    oneExchange(lab, behind, newcomer)
    expect(newcomer.statuses).toEqual({ behind: 'alive', owner: 'alive' })
    expect(newcomer.map('owner')).toEqual({})
  })

  it('continues with another node that has reached the goal', () => {
    const { lab, owner, behind } = withOneBehind()
    const other = lab.add('other')
    while (other.map('owner')?.k4 !== 'new') lab.exchange(other, owner)
    oneExchange(lab, behind, owner)
    const { goal, maxVersion } = replicaAt(behind).resync!
    oneExchange(lab, behind, other)
    expect(replicaAt(behind).resync).toMatchObject({ goal })
    expect(replicaAt(behind).resync!.maxVersion).toBeGreaterThan(maxVersion)
    owner.stop()
    lab.waitForTimeout(behind)
    lab.exchange(behind, other)
    expect(behind.map('owner')).toEqual(other.map('owner'))
  })

  it('completes at one part every 200 ms while the owner keeps deleting keys', () => {
    const { lab, owner, behind } = withOneBehind()
    const maxima: number[] = []
    for (let i = 0; i < 150; i++) {
      lab.set(owner, `steady${i}`, 1)
      lab.delete(owner, `steady${i}`)
      lab.advance(200)
      lab.beat(owner)
      oneExchange(lab, behind, owner)
      maxima.push(replicaAt(behind).maxVersion)
    }
    expect(owner.node.own.gcVersion).toBeGreaterThan(200)
    // the resync takes a few seconds; then ordinary deltas keep the copy current
    const firstSwap = maxima.findIndex((max) => max > keys)
    expect(firstSwap).toBeGreaterThan(2)
    expect(firstSwap).toBeLessThan(30)
    expect(maxima.at(-1)).toBe(owner.node.own.maxVersion)
    expect(behind.map('owner')).toEqual(owner.map('owner'))
  })

  // In the other order the write would look like a repetition, because subscribers would have seen its version.
  it('emits a write at the gc version before the deletions that carry the same version', () => {
    const lab = new Lab({ tombstoneGraceMs: 300 })
    const [owner, behind, slow] = [lab.add('owner'), lab.add('behind'), lab.add('slow')]
    lab.set(owner, 'gone', 1)
    lab.exchange(behind, owner)
    lab.delete(owner, 'gone')
    lab.set(owner, 'lease', 'mine', 1000)
    lab.begin(slow, owner)
    lab.deliverOnce()
    const [late] = lab.wire
    lab.wire = []
    lab.advance(900)
    lab.say(owner, slow, late!.message) // on the slow node the lease lasts until 1900 ms
    lab.advance(100)
    lab.advance(350)
    lab.beat(owner)
    expect(owner.node.own.gcVersion).toBe(3)
    lab.exchange(slow, owner)
    lab.exchange(behind, slow)
    expect(behind.map('owner')).toEqual({ lease: 'mine' })
    expect(behind.updatesOf('owner')).toEqual(['set gone@1', 'set lease@3', 'deleted gone@3'])
    lab.advance(550)
    expect(behind.updatesOf('owner').at(-1)).toBe('expired lease@3')
  })
})

describe('a newcomer', () => {
  it('sees no partial map of a peer that has collected tombstones', () => {
    const { lab, owner } = withOneBehind()
    const newcomer = lab.add('newcomer')
    oneExchange(lab, newcomer, owner)
    expect(newcomer.map('owner')).toEqual({})
    lab.waitForTimeout(newcomer)
    lab.exchange(newcomer, owner)
    expect(newcomer.map('owner')).toEqual(owner.map('owner'))
  })
})

test('hundreds of unrequested parts of a resync cause only one request', () => {
  const { lab, owner, behind } = withOneBehind()
  const sender = { name: 'owner', address: owner.node.own.address, generation: owner.node.own.generation }
  const life = { ...sender, heartbeat: owner.node.own.heartbeat, gcVersion: 1000, senderMaxVersion: 9000 }
  let reached = 0
  const questionsTo = (pieces: number): number => {
    const effects = Array.from({ length: pieces }, () => delta({ ...life, toVersion: (reached += 1) })).flatMap(
      (piece) => lab.say(owner, behind, { type: 'rumor', cluster: 'test', sender, deltas: [piece] }),
    )
    return effects.filter((effect) => effect.kind === 'reply' && effect.message.type === 'pull').length
  }
  expect(questionsTo(1)).toBe(1)
  expect(questionsTo(500)).toBe(0)
  lab.nowMs += 100
  expect(questionsTo(1)).toBe(1)
})
