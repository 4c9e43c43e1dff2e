import type { Json } from '../../lib/json.js'
import type { Delta, IndirectProbe, PeerName, DigestRow, Sender, SuspicionReport } from './message.js'

/** Upper bounds for the encoded size of each part, in bytes. They are all that the core knows about the wire format. */
export interface Sizes {
  /** A message with empty lists and without optional properties. */
  readonly envelope: (cluster: string, sender: Sender, to: string) => number
  readonly row: (row: DigestRow) => number
  /** An empty list of names. */
  readonly names: number
  readonly name: (name: PeerName) => number
  /** An empty list of suspicions. */
  readonly suspicions: number
  readonly suspicion: (suspicion: SuspicionReport) => number
  /** A list with one indirect probe in it. */
  readonly indirectProbe: (probe: IndirectProbe) => number
  /** A delta without its entries. */
  readonly deltaHeader: (delta: Pick<Delta, 'name' | 'address'>) => number
  readonly entry: (key: string, value: Json) => number
}
