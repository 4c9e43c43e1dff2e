import type { Vote } from '../../src/entities/protocol/steps.js'
import { Poll } from '../../src/entities/takeover/poll.js'

const a = '5-id a'
const b = '5-id b'
const c = '5-id c'
const d = '5-id d'
const configOf = (epoch: number, team: string[]) => ({ shard: 0, epoch, team, formerTeams: [] })

const promise = (poll: Poll, process: string, vote: Vote): void => {
  poll.noteAsked(process)
  poll.noteAnswer(process, { kind: 'done', response: { kind: 'promised', vote } })
}

test.each([
  { other: '6-other b', needed: [] },
  { other: '5-other b', needed: ['b'] },
  { other: '4-other b', needed: ['b'] },
])(
  'half of a team is enough only if a later generation of the other half has promised: $other',
  ({ other, needed }) => {
    const poll = new Poll([a, other], [a, other], false)
    promise(poll, a, { config: configOf(1, [a, b]) })
    promise(poll, other, {})
    expect(poll.needed).toEqual(needed)
  },
)

test('a poll asks only the holders, and asks on when a vote shows a newer configuration', () => {
  const poll = new Poll([a, b, c], [a, b, c, d], false)
  promise(poll, a, { config: configOf(1, [a, b, c]) })
  expect(poll.nextMove()).toEqual({ kind: 'ask', processes: [b] })
  promise(poll, b, { config: configOf(2, [d, b, c]) })
  expect(poll.nextMove()).toEqual({ kind: 'ask', processes: [d] })
  promise(poll, d, { config: configOf(2, [d, b, c]) })
  expect(poll.nextMove()).toEqual({ kind: 'end' })
})
