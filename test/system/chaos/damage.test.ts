// The control run doesn't lose confirmed writes or duplicate job attempts, so these tests prove that the chaos test
// would detect those failures.
import { type Evidence, wrongLikes, wrongRuns, wrongState } from './damage.js'

/**
 * Returns the damage that `wrongLikes` finds, given that ada had counted 5 likes for the lobby before the event. Each
 * reply is either a worker and its count, such as `ada 6`, or `failed`.
 */
const damageOfLikes = (replies: readonly string[], after: Record<string, number>): readonly string[] => {
  const likes = replies.map((reply) => {
    const [worker, count] = reply.split(' ')
    return { room: 'lobby', isOk: reply !== 'failed', body: JSON.stringify({ worker, count: Number(count) }) }
  })
  const likesOf = (counts: Record<string, number>) =>
    new Map(Object.entries(counts).map(([worker, lobby]) => [worker, { lobby }]))
  const evidence = { likes, likesBefore: likesOf({ ada: 5 }) } as unknown as Evidence
  return wrongLikes(evidence, [{ holder: 'web', likes: likesOf(after) }]).others
}

test('wrongLikes detects lost and double-counted likes, and accepts either outcome for a failed like', () => {
  expect(damageOfLikes(['ada 7', 'failed', 'ada 6', 'bob 1'], { ada: 7, bob: 1 })).toEqual([])
  expect(damageOfLikes(['ada 6', 'failed', 'ada 8'], { ada: 8 })).toEqual([])
  expect(damageOfLikes(['ada 6', 'ada 6'], { ada: 6 })).toEqual(['ada has given the count 6 to two likes of lobby'])
  expect(damageOfLikes(['ada 5'], { ada: 5 })).toEqual(['ada has given the count 5 to two likes of lobby'])
  expect(damageOfLikes(['ada 6', 'ada 7'], { ada: 6 })).toEqual(['web lacks like 7 of lobby by ada'])
  expect(damageOfLikes(['bob 1'], { bob: 1 })).toEqual(['web lacks like 5 of lobby by ada'])
  expect(damageOfLikes(['ada 6', 'ada 8'], { ada: 8 })).toEqual(['web counts a like of lobby twice'])
})

test('wrongState detects a confirmed flag that is missing from one web process', () => {
  const written = new Map(Object.entries({ confirmed: true, failed: undefined }))
  const copies = [
    { holder: 'web-1', flags: new Map(), likes: new Map(), presence: new Map() },
    { holder: 'web-2', flags: new Map([['confirmed', true]]), likes: new Map(), presence: new Map() },
  ]
  expect(wrongState(copies, { flags: written, residents: [] }).others).toEqual([
    'web-1 does not have confirmed as true',
  ])
})

test("wrongRuns allows a retry of a killed worker's run, but detects an attempt that starts twice", () => {
  const run = 'census 1970-01-01T00:00:00.000Z'
  const killed = { name: 'killed' }
  const other = { name: 'other' }
  const damageOfRepeat = (attempt: number): readonly string[] => {
    const lines = [
      { pod: killed, atMs: 0, text: `${run} begins attempt 1` },
      { pod: other, atMs: 500, text: `${run} begins attempt ${attempt}` },
      { pod: other, atMs: 800, text: `${run} ends` },
    ]
    return wrongRuns({ lines, startMs: 0, endMs: 900, fault: { pod: killed, atMs: 100 } } as unknown as Evidence).others
  }
  expect(damageOfRepeat(2)).toEqual([])
  expect(damageOfRepeat(1)).toEqual([`an attempt of ${run} began twice`])
})
