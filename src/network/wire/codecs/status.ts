import type { Status } from '../../../core/protocol/message.js'
import { wholeMs } from './count.js'

const statuses: readonly Status[] = ['alive', 'failed', 'left']

/** The status with this number; `undefined` if there is none. */
export const statusOf = (input: unknown): Status | undefined =>
  typeof input === 'number' ? statuses[input] : undefined

/**
 * The number of a status. Most peers are alive, which is 0.
 *
 * @example statusNumber('left') // 2
 */
export const statusNumber = (status: Status): number => (status === 'alive' ? 0 : status === 'failed' ? 1 : 2)

/** How long ago a peer failed or left, in whole milliseconds; 0 while it is alive. */
export const ageOf = ({ status, ageMs }: { readonly status: Status; readonly ageMs: number }): number =>
  status === 'alive' ? 0 : wholeMs(ageMs)
