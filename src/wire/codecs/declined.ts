import * as E from 'fp-ts/lib/Either.js'
import type { PeerName } from '../../core/messages/message.js'
import type { WireBounds } from '../bounds.js'
import { type HandWritten, handWritten } from './fault.js'
import { readNames } from './names.js'

type Names = readonly PeerName[] | undefined

/** The peers whose deltas the sender declines. Left out if empty. */
export const declinedCodec = ({ maxNameBytes }: WireBounds): HandWritten<Names, Names> =>
  handWritten(
    'Unwanted',
    (input) => (input === undefined ? E.right(undefined) : readNames(input, maxNameBytes)),
    (names) => names,
  )
