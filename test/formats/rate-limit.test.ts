import {
  applyUpdate,
  type Bucket,
  emptyBucket,
  addressOf,
  rateLimitFormat,
  type CounterUpdate,
} from '../../src/integrations/rate-limit/buckets.js'
import { fixedWindow } from '../../src/integrations/rate-limit/fixed-window.js'
import type { CounterCommand, Counter, Algorithm } from '../../src/integrations/rate-limit/algorithm.js'
import { slidingWindow } from '../../src/integrations/rate-limit/sliding-window.js'
import { goldenExamples } from './golden.js'

interface Example {
  readonly update: CounterUpdate<CounterCommand>
  readonly bucket: Bucket<Counter>
  readonly reply: unknown
}

const golden = goldenExamples(rateLimitFormat)
const wallMs = 1_700_000_000_000

test('the bucket and the hash of a key are pinned', () => {
  const keys = ['', 'ada', 'default:10.0.0.1', 'zoë']
  expect(Object.fromEntries(keys.map((key) => [key, addressOf(key)]))).toEqual(golden['addresses'])
})

describe.each<{ title: string; algorithm: Algorithm<Counter, CounterCommand> }>([
  { title: 'a fixed window', algorithm: fixedWindow },
  { title: 'a sliding window', algorithm: slidingWindow },
])('$title', ({ title, algorithm }) => {
  const { update, bucket, reply } = golden[title] as unknown as Example

  test('turns the golden update into the golden bucket and reply', () => {
    expect(applyUpdate(algorithm, emptyBucket, update, wallMs)).toEqual({ state: bucket, reply })
  })

  test('refuses an update or a bucket of another version, and names both versions', () => {
    const bothVersions = /has version 2 .* reads only version 1/
    expect(() => applyUpdate(algorithm, bucket, { ...update, format: 2 }, wallMs)).toThrow(bothVersions)
    expect(() => applyUpdate(algorithm, { ...bucket, format: 2 }, update, wallMs)).toThrow(bothVersions)
  })

  test.each<object>([{ hash: 1 }, { reports: [{ hits: '1' }] }, { command: { windowMs: 1 } }])(
    'refuses an update with %j',
    (fields) => {
      expect(() => applyUpdate(algorithm, bucket, { ...update, ...fields }, wallMs)).toThrow('malformed')
    },
  )
})
