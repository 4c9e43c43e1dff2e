import type { Vote } from '../../src/entities/replicated/rpcs.js'
import { PreparePhase } from '../../src/entities/replicated/failover/prepare-phase.js'

const a = 'id a'
const b = 'id b'
const c = 'id c'
const d = 'id d'
const configOf = (epoch: number, replicaSet: string[]) => ({ shard: 0, epoch, replicaSet, formerReplicaSets: [] })

const promise = (phase: PreparePhase, process: string, vote: Vote): void => {
  phase.noteAsked(process)
  phase.noteAnswer(process, { kind: 'done', response: { kind: 'promised', vote } })
}

test.each([
  { knownVoters: [a, b], needed: [] },
  { knownVoters: [], needed: ['b'] },
])(
  'another process under the name of a voter proves a restart only if that voter was known before: $knownVoters',
  ({ knownVoters, needed }) => {
    const live = [a, 'other b']
    const phase = new PreparePhase({ replicaSet: live, live, mustAskAll: false, knownVoters })
    promise(phase, a, { config: configOf(1, [a, b]) })
    promise(phase, 'other b', {})
    expect(phase.needed).toEqual(needed)
  },
)

test('a prepare phase asks only the replicas, and asks on when a vote shows a newer configuration', () => {
  const phase = new PreparePhase({ replicaSet: [a, b, c], live: [a, b, c, d], mustAskAll: false, knownVoters: [] })
  promise(phase, a, { config: configOf(1, [a, b, c]) })
  expect(phase.nextAction()).toEqual({ kind: 'ask', processes: [b] })
  promise(phase, b, { config: configOf(2, [d, b, c]) })
  expect(phase.nextAction()).toEqual({ kind: 'ask', processes: [d] })
  promise(phase, d, { config: configOf(2, [d, b, c]) })
  expect(phase.nextAction()).toEqual({ kind: 'end' })
})
