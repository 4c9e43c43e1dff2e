import type { DigestMessage, ReplyMessage } from '../../../src/core/protocol/message.js'
import { messageBytes } from '../../../src/network/wire/codec.js'
import { Lab } from '../../core/support/lab.js'
import type { LabNode } from '../../core/support/lab-node.js'
import { delta } from '../../core/support/make.js'

/** Three hundred rows are more than a digest holds. */
const peers = Array.from({ length: 300 }, (_, i) => `p${i}`)

/** Two nodes that know each other and 300 peers, except for the given ones. */
const differing = (unknownToA: readonly string[], unknownToB: readonly string[], settings = {}) => {
  const lab = new Lab({ rumorFanout: 0, partners: 0, ...settings })
  const [a, b] = [lab.add('a'), lab.add('b')]
  const tell = (at: LabNode, teller: LabNode, names: readonly string[]) => {
    const deltas = names.map((name) => delta({ name, heartbeat: 10 }))
    lab.tell(teller, at, ...deltas)
  }
  for (const [at, other, unknown] of [
    [a, b, unknownToA],
    [b, a, unknownToB],
  ] as const) {
    tell(at, other, [...peers.filter((name) => !unknown.includes(name))])
    lab.tell(other, at, delta({ ...other.sender, heartbeat: 1 }))
  }
  lab.sent.length = 0
  return { lab, a, b, tell }
}

/** Runs one exchange that `at` starts with `other` in a round. */
const roundOf = (lab: Lab, at: LabNode, other: LabNode): void => {
  for (let i = 0; i < 2000; i++) {
    lab.wire = []
    lab.step(at, { kind: 'round' })
    if (lab.wire.some(({ to }) => to === other)) break
  }
  lab.sent.length = 0
  lab.deliverAll()
}

const repliesIn = ({ sent }: Lab): ReplyMessage[] =>
  sent.flatMap(({ message }) => (message.type === 'reply' ? [message] : []))
const namesOf = ({ statuses }: LabNode): string[] => Object.keys(statuses).filter((name) => name.startsWith('p'))

describe('nodes whose membership lists differ in some of 300 peers', () => {
  it('reconcile in one exchange, and name only the differing sections', () => {
    const { lab, a, b } = differing(['p7', 'p150'], ['p99', 'p222'])
    roundOf(lab, a, b)
    expect(new Set(namesOf(a))).toEqual(new Set(peers))
    expect(new Set(namesOf(b))).toEqual(new Set(peers))
    const [reply] = repliesIn(lab)
    expect(reply?.positional?.namedSections?.length).toBeGreaterThanOrEqual(3)
    expect(reply?.rows.length).toBeLessThan(peers.length / 3)
    expect(a.node.peers.store.membershipList.fingerprint).toBe(b.node.peers.store.membershipList.fingerprint)
  })

  it('exchange heartbeats in the sections that agree', () => {
    const { lab, a, b } = differing(['p7'], [])
    for (const [at, heartbeat, from] of [
      [a, 15, 0],
      [b, 20, 150],
    ] as const) {
      for (const name of peers.slice(from, from + 100)) {
        const replica = at.node.peers.get(name)
        if (replica !== undefined) replica.heartbeat = heartbeat
      }
    }
    roundOf(lab, a, b)
    for (const name of peers.slice(0, 100).filter((each) => each !== 'p7')) {
      expect([10, 15]).toContain(b.node.peers.get(name)!.heartbeat) // in the differing section, only b sends its heartbeats
    }
    const risen = peers.slice(0, 100).filter((name) => b.node.peers.get(name)!.heartbeat === 15)
    expect(risen.length).toBeGreaterThan(70)
    for (const name of peers.slice(150, 250)) expect(a.node.peers.get(name)!.heartbeat).toBe(20)
  })

  it('stop using sections once the lists are equal', () => {
    const { lab, a, b } = differing(['p7'], ['p8'])
    roundOf(lab, a, b)
    lab.advance(2000)
    roundOf(lab, a, b)
    expect(lab.sent.map(({ message }) => message.type)).toEqual(['reply'])
    expect(repliesIn(lab)[0]?.positional?.namedSections).toBeUndefined()
  })

  it('converge within the size limits even if nearly all peers differ', () => {
    const maxMessageBytes = 4096
    const { lab, a, b } = differing(peers.slice(0, 140), peers.slice(160), { maxMessageBytes })
    for (let i = 0; i < 60; i++) {
      roundOf(lab, i % 2 === 0 ? a : b, i % 2 === 0 ? b : a)
      for (const { message } of lab.sent) {
        expect(messageBytes(message)).toBeLessThanOrEqual(
          message.type === 'digest' ? maxMessageBytes / 2 : maxMessageBytes,
        )
      }
    }
    expect(namesOf(a)).toHaveLength(peers.length)
    expect(namesOf(b)).toHaveLength(peers.length)
  })
})

describe('a reply that lists sections by name', () => {
  it('is ignored if it refers to another membership list', () => {
    const { lab, a, b } = differing([], ['p7'])
    const effects = lab.step(b, { kind: 'round' })
    const sent = effects.flatMap((effect) => (effect.kind === 'send' ? [effect.message] : []))
    const digest = sent.find(({ type }) => type === 'digest') as DigestMessage
    const { listFingerprint, sections } = digest.positional!
    const namedSections = Array.from({ length: sections!.sectionCount }, (_, i) => i)
    const envelope = { type: 'reply', cluster: 'test', sender: a.sender, exchange: digest.exchange } as const
    lab.wire = []
    lab.say(a, b, {
      ...envelope,
      positional: { listFingerprint: listFingerprint + 1, heartbeatIncrements: '', namedSections },
      rows: [],
      deltas: [],
    })
    expect(lab.wire).toEqual([])
  })
})

describe('a node at its limit of peers', () => {
  it('does not name sections, because it cannot accept more peers', () => {
    const { lab, a, b } = differing(['p0', 'p1'], ['p99'], { maxPeers: peers.length })
    roundOf(lab, a, b)
    const [reply] = repliesIn(lab)
    expect(b.node.peers.isFull).toBe(true)
    expect(reply?.positional?.namedSections).toEqual([])
    expect(lab.sent.map(({ message }) => message.type)).toEqual(['reply'])
  })
})

describe('an old generation that only one of two nodes still has', () => {
  it('is replaced by the later generation from another section', () => {
    const { lab, a, b, tell } = differing([], [])
    const later = { name: 'p5', generation: delta().generation + 1_000_000, heartbeat: 3 }
    lab.tell(b, a, delta(later))
    tell(b, a, [])
    roundOf(lab, b, a)
    for (const { node } of [a, b]) expect(node.peers.get('p5')?.generation).toBe(later.generation)
  })
})
