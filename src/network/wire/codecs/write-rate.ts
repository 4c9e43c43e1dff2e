import * as E from 'fp-ts/lib/Either.js'
import type { WriteRate } from '../../../core/protocol/message.js'
import { isCount, notCount } from './count.js'
import { fault, type HandWritten, handWritten, type Read } from './fault.js'

/** The highest valid rate: a million writes a second. */
export const maxRate = 1e9

const isRate = (input: unknown): input is number => isCount(input) && input <= maxRate

/** `[limit, wanted]`; left out while there is no pressure. */
export const writeRateCodec: HandWritten<WriteRate | undefined, readonly [number, number] | undefined> = handWritten(
  'Pace',
  (input): Read<WriteRate | undefined> => {
    if (input === undefined) return E.right(undefined)
    if (!Array.isArray(input) || input.length !== 2) return fault('a limit and a wanted rate', input)
    const [limit, wanted] = input as readonly unknown[]
    if (!isRate(limit)) return notCount('a rate of writes', limit, [0])
    if (!isRate(wanted)) return notCount('a rate of writes', wanted, [1])
    return E.right({ limit, wanted })
  },
  (rate) => (rate === undefined ? undefined : [rate.limit, rate.wanted]),
)

/** The change of the initiator's write limit; left out if there is none. */
export const writeRateChangeCodec: HandWritten<number | undefined, number | undefined> = handWritten(
  'Shift',
  (input): Read<number | undefined> => {
    const isRateChange = typeof input === 'number' && isRate(Math.abs(input)) && !Object.is(input, -0)
    return input === undefined || isRateChange ? E.right(input) : notCount('a change of a limit', input)
  },
  (shift) => shift,
)
