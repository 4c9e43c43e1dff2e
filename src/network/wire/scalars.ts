import type * as t from 'io-ts'
import { type Address, formatAddress, parseAddress } from '../../core/lib/address.js'
import { fitsBytes, wireLimits } from './bytes.js'
import { converted, guard } from './combinators.js'

/** A safe integer in a range. `t.Int` accepts 1e300, and one such version would hide all later ones. */
export const integer = <A extends number = number>(name: string, min = 0, max = Infinity): t.Type<NoInfer<A>> =>
  guard(name, (n) => typeof n === 'number' && Number.isSafeInteger(n) && n >= min && n <= max && !Object.is(n, -0))

export const generation = integer('a generation', 1)
export const heartbeat = integer('a heartbeat')
export const version = integer('a version')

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
