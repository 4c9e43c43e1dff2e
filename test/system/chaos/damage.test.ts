// The control run loses no confirmed write, and repeats no attempt of the job. So these tests show that the chaos test would notice that.
import { type Evidence, wrongLikes, wrongRuns, wrongState } from './damage.js'

/** The lobby has 5 likes by ada before the event. A reply is a worker and its count, as in `ada 6`, or `failed`. */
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

test('the chaos test notices a lost or doubled like, and lets a failed one count or not', () => {
  expect(damageOfLikes(['ada 7', 'failed', 'ada 6', 'bob 1'], { ada: 7, bob: 1 })).toEqual([])
  expect(damageOfLikes(['ada 6', 'failed', 'ada 8'], { ada: 8 })).toEqual([])
  expect(damageOfLikes(['ada 6', 'ada 6'], { ada: 6 })).toEqual(['ada has given the count 6 to two likes of lobby'])
  expect(damageOfLikes(['ada 5'], { ada: 5 })).toEqual(['ada has given the count 5 to two likes of lobby'])
  expect(damageOfLikes(['ada 6', 'ada 7'], { ada: 6 })).toEqual(['web lacks like 7 of lobby by ada'])
  expect(damageOfLikes(['bob 1'], { bob: 1 })).toEqual(['web lacks like 5 of lobby by ada'])
  expect(damageOfLikes(['ada 6', 'ada 8'], { ada: 8 })).toEqual(['web counts a like of lobby twice'])
})

test('the chaos test notices a confirmed flag that one web process lacks', () => {
  const written = new Map(Object.entries({ confirmed: true, failed: undefined }))
  const copies = [
    { holder: 'web-1', flags: new Map(), likes: new Map(), presence: new Map() },
    { holder: 'web-2', flags: new Map([['confirmed', true]]), likes: new Map(), presence: new Map() },
  ]
  expect(wrongState(copies, { flags: written, residents: [] }).others).toEqual([
    'web-1 does not have confirmed as true',
  ])
})

test('the chaos test lets a new attempt repeat the run of a killed worker, but no attempt may begin twice', () => {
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
