import type { UnknownValues, Update } from '../../../../src/gossip/node/contract/types.js'
import { type Lease, LeaseChecker } from './checker.js'

/** The rules that break if a lease of 3 s from the time 0 ends in that way. The reader may be paused from 0 to `resumedMs`. */
const brokenRules = (state: Lease['state'], kind: string, atMs: number, resumedMs?: number): string[] => {
  let nowMs = 0
  const rules: string[] = []
  const checker = new LeaseChecker(
    () => nowMs,
    (rule) => rules.push(rule),
  )
  const reader = checker.started('reader')
  const lease = checker.taken(checker.started('writer'))
  const see = (update: object): void => checker.saw(reader, { key: lease.key, ...update } as Update<UnknownValues>)
  see({ kind: 'set', value: 0, expiresAt: 3000 })
  lease.state = state
  if (resumedMs !== undefined) reader.pauses.push({ fromMs: 0, toMs: resumedMs })
  nowMs = atMs
  if (kind !== 'nothing') see({ kind, previous: 0 })
  checker.finish()
  return rules
}

const early = ['no lease ends too early']
const late = ['no lease ends too late']

test.each([
  ['held', 'expired', 3000, early],
  ['held', 'deleted', 1000, early],
  ['deleted', 'expired', 3000, early],
  ['deleted', 'deleted', 1000, []],
  ['abandoned', 'expired', 2900, early],
  ['abandoned', 'expired', 3000, []],
  ['abandoned', 'expired', 3100, late],
  ['abandoned', 'nothing', 3100, late],
] as const)('a lease is %s, and its reader sees %s at %i ms: that breaks %j', (state, kind, atMs, rules) => {
  expect(brokenRules(state, kind, atMs)).toEqual(rules)
})

test('a pause of the reader excuses one second', () => {
  expect(brokenRules('abandoned', 'expired', 6000, 5000)).toEqual([])
  expect(brokenRules('abandoned', 'expired', 6001, 5000)).toEqual(late)
})
