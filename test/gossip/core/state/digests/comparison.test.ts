import { VirtualTimeScheduler } from 'rxjs'
import { compare, rememberedGeneration } from '../../../../../src/gossip/core/state/digests/comparison.js'
import type { DigestMessage } from '../../../../../src/gossip/core/state/messages/message.js'
import { addressOf, row } from '../../support/make.js'
import { generationAt } from '../../support/settings.js'
import { stateOn } from '../../support/state.js'

const life = (ms: number) =>
  ({
    name: 'x',
    address: addressOf('x'),
    generation: generationAt(ms),
    heartbeat: 5,
    status: 'failed',
    statusSinceMs: 0,
  }) as const

const digestOf = (generation: number): DigestMessage => ({
  type: 'digest',
  cluster: 'test',
  sender: { name: 'x', address: addressOf('x'), generation },
  exchange: 1,
  to: 'me:1',
  complete: false,
  rows: [],
})

test('rememberedGeneration finds a forgotten, newer generation of the sender, even if the digest has no rows', () => {
  const { peers } = stateOn(new VirtualTimeScheduler())
  peers.forgotten.remember(life(1000), 0)
  const told = (ms: number) => rememberedGeneration(digestOf(generationAt(ms)), peers)?.generation
  expect([999, 1000, 1001].map(told)).toEqual([generationAt(1000), generationAt(1000), undefined])
})

test("rememberedGeneration returns the sender's forgotten record if it has a higher heartbeat than the digest", () => {
  const { peers } = stateOn(new VirtualTimeScheduler())
  peers.forgotten.remember(life(1000), 0)
  const told = (heartbeat: number) => {
    const rows = [row({ name: 'x', generation: generationAt(1000), heartbeat })]
    return rememberedGeneration({ ...digestOf(generationAt(1000)), rows }, peers)?.heartbeat
  }
  expect([4, 5, 6].map(told)).toEqual([5, undefined, undefined])
})

test("compare reports a node's latest version even if the digest declines its writes and has the same heartbeat", () => {
  const state = stateOn(new VirtualTimeScheduler())
  const { name, generation, heartbeat } = state.own
  state.own.write({ key: 'k', value: 1, deadlineMs: Infinity, bytes: 10 }, 0)
  const { missing, newer } = compare(state, { rows: [row({ name, generation, heartbeat })], declined: [name] })
  expect([missing, newer]).toMatchObject([[], [{ name, maxVersion: 1 }]])
})
