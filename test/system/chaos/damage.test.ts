// The control run loses no like, because the database has each count. So this test shows that the chaos test would notice one.
import { type Evidence, wrongLikes } from './damage.js'

/** The lobby has 5 likes before the event. A reply is a count, or `undefined` for a failed request. */
const damageOf = (replies: readonly (number | undefined)[], after: number): readonly string[] => {
  const likes = replies.map((count) => ({ room: 'lobby', isOk: count !== undefined, body: JSON.stringify({ count }) }))
  const countsOf = (lobby: number) => new Map(Object.entries({ lobby, garden: 0 }))
  return wrongLikes({ likes, likesBefore: countsOf(5) } as unknown as Evidence, countsOf(after)).others
}

test('the chaos test notices a lost or doubled like, and lets a failed one count or not', () => {
  expect([damageOf([6, undefined, 7], 7), damageOf([6, undefined, 8], 8)]).toEqual([[], []])
  expect(damageOf([6, undefined, 6, 7], 7)).toEqual(['like 6 of lobby was lost'])
  expect(damageOf([6, 7], 6)).toEqual(['like 7 of lobby was lost'])
  expect(damageOf([6, 8], 8)).toEqual(['a like of lobby counts twice'])
})
