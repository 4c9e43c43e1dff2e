import type { Vote } from '../../src/entities/cluster/rpcs.js'
import { PreparePhase } from '../../src/entities/replicated/failover/prepare-phase.js'

const a = 'id a'
const b = 'id b'
const c = 'id c'
const d = 'id d'
const configOf = (epoch: number, team: string[]) => ({ shard: 0, epoch, team, formerTeams: [] })

const promise = (poll: PreparePhase, process: string, vote: Vote): void => {
  poll.noteAsked(process)
  poll.noteAnswer(process, { kind: 'done', response: { kind: 'promised', vote } })
}

test.each([
  { knownVoters: [a, b], needed: [] },
  { knownVoters: [], needed: ['b'] },
])(
  'another process under the name of a voter proves a restart only if that voter was known before: $knownVoters',
  ({ knownVoters, needed }) => {
    const live = [a, 'other b']
    const poll = new PreparePhase({ team: live, live, mustAskAll: false, knownVoters })
    promise(poll, a, { config: configOf(1, [a, b]) })
    promise(poll, 'other b', {})
    expect(poll.needed).toEqual(needed)
  },
)

test('a poll asks only the holders, and asks on when a vote shows a newer configuration', () => {
  const poll = new PreparePhase({ team: [a, b, c], live: [a, b, c, d], mustAskAll: false, knownVoters: [] })
  promise(poll, a, { config: configOf(1, [a, b, c]) })
  expect(poll.nextMove()).toEqual({ kind: 'ask', processes: [b] })
  promise(poll, b, { config: configOf(2, [d, b, c]) })
  expect(poll.nextMove()).toEqual({ kind: 'ask', processes: [d] })
  promise(poll, d, { config: configOf(2, [d, b, c]) })
  expect(poll.nextMove()).toEqual({ kind: 'end' })
})
