import type { Sizes } from '../../core/protocol/sizes.js'
import { comma, countBytes, jsonBytes } from './bytes.js'
import { deltaHeaderBytes, entryBytes } from './deltas.js'
import {
  emptyDeclinedBytes,
  emptySuspicionsBytes,
  envelopeBytes,
  indirectProbeBytes,
  suspicionBytes,
} from './messages.js'
import { emptyPositionalBytes, emptySectionsBytes } from './positional.js'
import { rowBytes } from './rows.js'

/** The upper bounds with which the core packs messages. Each is defined beside the declaration that it measures. */
export const jsonSizes: Sizes = {
  envelope: envelopeBytes,
  row: rowBytes,
  names: emptyDeclinedBytes,
  name: (name) => jsonBytes(name) + comma,
  positional: emptyPositionalBytes,
  sections: emptySectionsBytes,
  number: (value) => countBytes(value) + comma,
  digit: 1,
  suspicions: emptySuspicionsBytes,
  suspicion: suspicionBytes,
  indirectProbe: indirectProbeBytes,
  deltaHeader: deltaHeaderBytes,
  entry: entryBytes,
}
