import type * as t from 'io-ts'
import { type Address, formatAddress, parseAddress } from '../../core/lib/address.js'
import type { Status } from '../../core/state/messages/message.js'
import { fitsBytes, wireLimits } from './bytes.js'
import { converted, guard, Invalid } from './combinators.js'

/** A safe integer in a range. `t.Int` accepts 1e300, and one such version would hide all later ones. */
export const integer = <A extends number = number>(
  name: string,
  min = 0,
  max = Number.MAX_SAFE_INTEGER,
): t.Type<NoInfer<A>> =>
  guard(
    name,
    (input) =>
      typeof input === 'number' && Number.isInteger(input) && input >= min && input <= max && !Object.is(input, -0),
  )

export const generation = integer('a generation', 1)
export const heartbeat = integer('a heartbeat')
export const version = integer('a version')
export const durationMs = integer('a duration')

/** Rounds a duration to the whole milliseconds that messages carry. */
export const wholeMs = (ms: number): number => (ms > 0 ? Math.min(Math.round(ms), Number.MAX_SAFE_INTEGER) : 0)

/** A status travels as its index here. */
export const statuses = ['alive', 'failed', 'left'] as const satisfies readonly Status[]
export const statusCode = integer<0 | 1 | 2>('a status of 0 to 2', 0, 2)
export const statusCodeOf = (status: Status) => statuses.indexOf(status) as t.TypeOf<typeof statusCode>

/** How long ago a peer failed or left, in whole milliseconds; 0 while it is alive. */
export const ageOf = ({ status, ageMs }: { readonly status: Status; readonly ageMs: number }): number =>
  status === 'alive' ? 0 : wholeMs(ageMs)

export const ageOfLivePeer = new Invalid('a live peer has an age')

const controlCharacter = /[\p{Cc}\u2028\u2029]/u

/** Whether a text fits into one line of a log: it has no control characters and no line separators. */
export const isOneLine = (text: string): boolean => !controlCharacter.test(text)

/** A text that is safe to write to a log. */
export const line = (minBytes: 0 | 1, maxBytes: number): t.Type<string> =>
  guard(
    `one line of ${minBytes} to ${maxBytes} bytes`,
    (input) => typeof input === 'string' && input.length >= minBytes && fitsBytes(input, maxBytes) && isOneLine(input),
  )

/** The name of a peer or a cluster. */
export const name = line(1, wireLimits.maxNameBytes)

/** `host:port`. Other nodes dial it, so port 0 is invalid. */
export const addressText = guard<string>(
  'an address to dial',
  (input) => typeof input === 'string' && (parseAddress(input)?.port ?? 0) > 0,
)

export const address = converted(addressText, {
  decode: (text) => parseAddress(text) as Address,
  encode: formatAddress,
})
