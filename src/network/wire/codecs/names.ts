import * as E from 'fp-ts/lib/Either.js'
import type { PeerName } from '../../../core/protocol/message.js'
import { fault, type Read, within, type HandWritten, handWritten } from './fault.js'
import { readLine } from './text.js'
import type { WireBounds } from '../bounds.js'

/** Reads a list of peers' names. */
export const readNames = (input: unknown, maxNameBytes: number): Read<readonly PeerName[]> => {
  if (!Array.isArray(input)) return fault('a list of names', input)
  for (let i = 0; i < input.length; i++) {
    const name = readLine('a name', input[i], 1, maxNameBytes)
    if (E.isLeft(name)) return within(i, name.left)
  }
  return E.right(input as readonly PeerName[])
}

type Names = readonly PeerName[] | undefined

/** The peers whose deltas the sender declines. Left out if empty. */
export const declinedCodec = ({ maxNameBytes }: WireBounds): HandWritten<Names, Names> =>
  handWritten(
    'Declined',
    (input) => (input === undefined ? E.right(undefined) : readNames(input, maxNameBytes)),
    (names) => names,
  )
