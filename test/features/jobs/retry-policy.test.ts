import { type RetryOptions, retryPolicyOf } from '../../../src/features/jobs/retry.js'

const delaysOf = (options: RetryOptions, random = () => 0): number[] => {
  const policy = retryPolicyOf(options)
  return Array.from({ length: policy.maxRetries }, (_, i) => policy.delayMs(i + 1, random))
}

test('retries continue for about a day by default', () => {
  const totalMs = delaysOf({}, () => 0.5).reduce((sum, delayMs) => sum + delayMs)
  expect(totalMs / 3_600_000).toBeCloseTo(24, 0)
})

test('the retry delay doubles up to maxDelayMs, which by default is at least firstDelayMs', () => {
  expect(delaysOf({ maxRetries: 4, firstDelayMs: 10, maxDelayMs: 50 })).toEqual([10, 20, 40, 50])
  expect(delaysOf({ maxRetries: 2, firstDelayMs: 3_600_000 })).toEqual([3_600_000, 3_600_000])
})

test.each<[unknown, string]>([
  [3, 'the options for "retry" must be an object'],
  [{ maxRetries: 0.5 }, '"retry.maxRetries" must be a whole number'],
  [{ firstDelayMs: 0 }, '"retry.firstDelayMs" must be a number from 1'],
  [{ attempts: 3 }, 'its options are maxRetries'],
])('retryPolicyOf rejects %j', (options, message) => {
  expect(() => retryPolicyOf(options as RetryOptions)).toThrow(message)
})
