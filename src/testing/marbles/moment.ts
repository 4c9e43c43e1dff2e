import { isAlike } from './alike.js'

/** One event of a marble diagram or a stream. */
export interface Moment {
  /** Since the beginning of the diagram. */
  readonly atMs: number
  readonly kind: 'next' | 'complete' | 'error'
  /** The emitted value, or the error. */
  readonly value: unknown
  /** The letter in the diagram; `undefined` for a received event. */
  readonly symbol?: string
}

/** Whether two events match, ignoring their times. */
export const isSame = (expected: Moment, received: Moment): boolean => {
  if (expected.kind !== received.kind) return false
  if (expected.kind === 'error') return expected.value === undefined || isAlike(expected.value, received.value)
  return isAlike(expected.value, received.value)
}

/** 350ms, 5s, 8.35s. */
export const time = (ms: number): string => (ms < 1000 && ms > 0 ? `${ms}ms` : `${ms / 1000}s`)
