// The Kubernetes chaos test has no control run, so these tests show that its checks can fail.
import { isRepeatOfLostRun, missingKeys } from './damage.js'
import type { Request } from './users.js'

test('the Kubernetes chaos test notices a confirmed save that one copy lacks, and lets a failed one be missing', () => {
  const requests = [
    { route: 'save', key: 'kept' },
    { route: 'save', key: 'lost' },
    { route: 'save', key: 'failed', error: 'status 500' },
  ] as Request[]
  const copies = new Map(Object.entries({ 'the store': new Set(['kept']), ada: new Set(['kept', 'lost']) }))
  expect(missingKeys(requests, 'save', copies)).toEqual(['the confirmed save lost is missing in the store'])
})

test.each([
  ['excuses', 'a later attempt after one of a lost pod', { lost: 1, ada: 2 }],
  ['refuses', 'the same attempt twice', { lost: 1, ada: 1 }],
  ['refuses', 'a repeat of the run of a healthy pod', { ada: 1, bob: 2 }],
  ['refuses', 'two repeats', { lost: 1, ada: 2, bob: 3 }],
  ['refuses', 'a skipped run', {}],
])('the Kubernetes chaos test %s %s', (result, _title, attempts) => {
  const starts = Object.entries<number>(attempts).map(([pod, attempt]) => ({ pod, attempt }))
  expect(isRepeatOfLostRun({ second: 0, starts }, ['lost'])).toBe(result === 'excuses')
})
