// The Kubernetes chaos test has no control run, so these tests show that its checks can fail.
import { exceededLimits, isAboutDepartedSeed, isNearWarning, isRepeatOfLostRun, missingKeys } from './damage.js'
import type { Line } from './logs.js'
import type { Request } from './users.js'

test('missingKeys reports a confirmed save that is missing from one copy, and ignores failed saves', () => {
  const requests = [
    { route: 'save', key: 'kept' },
    { route: 'save', key: 'lost' },
    { route: 'save', key: 'failed', error: 'status 500' },
  ] as Request[]
  const copies = new Map(Object.entries({ 'the store': new Set(['kept']), ada: new Set(['kept', 'lost']) }))
  expect(missingKeys(requests, 'save', copies)).toEqual(['the confirmed save lost is missing in the store'])
})

test.each([
  ['excuses', 'a retry of a run that a lost pod started', { lost: 1, ada: 2 }],
  ['rejects', 'the same attempt starting twice', { lost: 1, ada: 1 }],
  ['rejects', 'a retry of a run that a healthy pod started', { ada: 1, bob: 2 }],
  ['rejects', 'two retries', { lost: 1, ada: 2, bob: 3 }],
  ['rejects', 'a skipped run', {}],
])('isRepeatOfLostRun %s %s', (result, _title, attempts) => {
  const starts = Object.entries<number>(attempts).map(([pod, attempt]) => ({ pod, attempt }))
  expect(isRepeatOfLostRun({ second: 0, starts }, ['lost'])).toBe(result === 'excuses')
})

const warning = 'new: grapevine-rx warning (unreachable): the seed 10.0.0.1:7820 does not answer (no answer in 2000 ms)'

test.each([
  ['excuses', 'has left', ['old: address 10.0.0.1', 'ada: old left', warning]],
  ['rejects', 'is running', ['old: address 10.0.0.1', 'ada: bob left', warning]],
  ['rejects', 'has failed', ['old: address 10.0.0.1', 'ada: old failed', warning]],
  ['rejects', 'only leaves later', ['old: address 10.0.0.1', warning, 'ada: old left']],
  ['rejects', 'reuses the address', ['old: address 10.0.0.1', 'ada: old left', 'bob: address 10.0.0.1', warning]],
  ['rejects', 'reuses the name', ['old: address 10.0.0.9', 'ada: old left', 'old: address 10.0.0.1', warning]],
  ['rejects', 'left over a minute ago', ['old: address 10.0.0.1', 'ada: old left', 'ada: job', 'ada: job', warning]],
  ['rejects', 'is unknown', ['old: address 10.0.0.10', 'ada: old left', warning]],
])('isAboutDepartedSeed %s a warning about a pod that %s', (result, _title, printed) => {
  const lines = printed.map((line, index) => {
    const [, pod, text] = /(\w+): (.*)/.exec(line)!
    return { pod, text, atMs: index * 25_000 } as Line
  })
  expect(isAboutDepartedSeed(lines[printed.indexOf(warning)]!, lines)).toBe(result === 'excuses')
})

/** Returns `count` hits on one key, each taking 50 ms. They all passed the rate limit, since each got a count of 1. */
const passedHits = (count: number, startMs: number): Request[] =>
  Array.from(
    { length: count },
    () => ({ route: 'hit', key: 'ada', body: '1', startMs, endMs: startMs + 50 }) as Request,
  )

test.each([
  ['rejects', 'more than a second before a warning', 58_949],
  ['excuses', 'a second before a warning', 58_950],
  ['excuses', '10 s after a warning', 70_000],
  ['rejects', 'more than 10 s after a warning', 70_001],
  ['excuses', 'near a later warning', 90_000],
])('the rate limit check %s a hit over the limit that comes %s', (result, _title, startMs) => {
  const hits = [...passedHits(10, 50_000), ...passedHits(1, startMs)]
  const problems = exceededLimits(hits.filter((hit) => !isNearWarning(hit, [{ atMs: 60_000 }, { atMs: 90_000 }])))
  expect(problems).toEqual(result === 'excuses' ? [] : ['11 hits of ada have passed the limit'])
})

test("exceededLimits doesn't count rejected or failed hits toward the limit", () => {
  const [hit] = passedHits(1, 0) as [Request]
  expect(exceededLimits([...passedHits(10, 0), { ...hit, body: '11' }, { ...hit, error: 'status 500' }])).toEqual([])
})
