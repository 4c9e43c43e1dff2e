// The worked example at the top of src/core/anti-entropy/positional/positional-digest.ts.
import { Comparison } from '../../../../src/core/anti-entropy/comparison.js'
import { PositionalDigestReader } from '../../../../src/core/anti-entropy/positional/positional-digest-reader.js'
import {
  makePositionalDigest,
  withVersionsFingerprint,
} from '../../../../src/core/anti-entropy/positional/positional-digest.js'
import { VersionsFingerprint } from '../../../../src/core/anti-entropy/positional/versions-fingerprint.js'
import { ownSlot } from '../../../../src/core/state/membership-list.js'
import { Parts } from '../../support/context.js'
import { membershipOf } from '../../support/membership.js'

const budgetBytes = 1000

/** A node that knows these heartbeats of itself and of its peers. */
const nodeOf = (ownName: string, known: Record<string, number>) => {
  const parts = new Parts({}, undefined, ownName)
  const { context, peers, own } = parts
  for (const [name, heartbeat] of Object.entries(known)) {
    if (name === ownName) own.heartbeat = heartbeat
    else parts.meet(name, { heartbeat })
  }
  const versions = new VersionsFingerprint(context, peers)
  const reader = new PositionalDigestReader(context, peers, membershipOf(parts).merger, versions, () => undefined)
  const { slots } = peers.store.membershipList
  const sent = makePositionalDigest(context, peers, budgetBytes, withVersionsFingerprint(versions.value)).positional!
  return {
    names: slots.map((slot) =>
      slot === ownSlot ? ownName : [...peers.all()].find((peer) => peer.slot === slot)?.name,
    ),
    heartbeats: () => peers.digestView.heartbeats(slots),
    answer: ({ digest }: typeof sent) => reader.compare(digest, new Comparison(context, peers), budgetBytes).reply,
    sent,
    reader,
  }
}

const knownToAda = { ada: 100, bob: 180, cleo: 93, dan: 500 }
const knownToBob = { ada: 98, bob: 183, cleo: 90, dan: 502 }

describe('in the worked example of a positional digest', () => {
  test('ada and bob order the four nodes in the same way', () => {
    const order = ['dan', 'cleo', 'bob', 'ada']
    expect([nodeOf('ada', knownToAda).names, nodeOf('bob', knownToBob).names]).toEqual([order, order])
  })

  test('both nodes learn the newest heartbeats from one character per node', () => {
    const [ada, bob] = [nodeOf('ada', knownToAda), nodeOf('bob', knownToBob)]
    expect(ada.sent.digest).toMatchObject({ firstPosition: 0, truncatedHeartbeats: 'P%},' })
    const reply = bob.answer(ada.sent)!
    expect(reply.heartbeatIncrements).toBe('%#&')
    ada.reader.applyReply(ada.sent, reply)
    for (const node of [ada, bob]) expect(node.heartbeats()).toEqual([502, 93, 183, 100])
  })

  test('bob uses no heartbeat of the digest if one differs from his own by more than 45', () => {
    const bob = nodeOf('bob', { ...knownToBob, dan: 454 })
    const before = bob.heartbeats()
    expect(bob.answer(nodeOf('ada', knownToAda).sent)).toBeNull()
    expect(bob.heartbeats()).toEqual(before)
  })
})
