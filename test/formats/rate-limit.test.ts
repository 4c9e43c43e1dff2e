import {
  applyUpdate,
  type Bucket,
  emptyBucket,
  placeOf,
  rateLimitFormat,
  type Update,
} from '../../src/integrations/rate-limit/buckets.js'
import { fixedWindow } from '../../src/integrations/rate-limit/fixed-window.js'
import type { Command, Counter, Rules } from '../../src/integrations/rate-limit/rules.js'
import { slidingWindow } from '../../src/integrations/rate-limit/sliding-window.js'
import { goldenExamples } from './golden.js'

interface Example {
  readonly update: Update<Command>
  readonly bucket: Bucket<Counter>
  readonly reply: unknown
}

const golden = goldenExamples(rateLimitFormat)
const wallMs = 1_700_000_000_000

test('the bucket and the hash of a key are pinned', () => {
  const keys = ['', 'ada', 'default:10.0.0.1', 'zoë']
  expect(Object.fromEntries(keys.map((key) => [key, placeOf(key)]))).toEqual(golden['places'])
})

describe.each<{ title: string; rules: Rules<Counter, Command> }>([
  { title: 'a fixed window', rules: fixedWindow },
  { title: 'a sliding window', rules: slidingWindow },
])('$title', ({ title, rules }) => {
  const { update, bucket, reply } = golden[title] as unknown as Example

  test('turns the golden update into the golden bucket and reply', () => {
    expect(applyUpdate(rules, emptyBucket, update, wallMs)).toEqual({ state: bucket, reply })
  })

  test('refuses an update or a bucket of another version, and names both versions', () => {
    const bothVersions = /has version 2 .* reads only version 1/
    expect(() => applyUpdate(rules, bucket, { ...update, format: 2 }, wallMs)).toThrow(bothVersions)
    expect(() => applyUpdate(rules, { ...bucket, format: 2 }, update, wallMs)).toThrow(bothVersions)
  })
})
