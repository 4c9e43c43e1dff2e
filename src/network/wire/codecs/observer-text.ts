import * as E from 'fp-ts/lib/Either.js'
import type { WireBounds } from '../bounds.js'
import type { Reader } from './properties.js'
import { readLine } from './text.js'

/** A property that only the exchanges of observers have: one line of text. */
export const observerText = ({ maxMessageBytes }: WireBounds): Reader<string | undefined> => ({
  read: (input) => (input === undefined ? E.right(undefined) : readLine('a text', input, 0, maxMessageBytes)),
})
