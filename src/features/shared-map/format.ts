import * as t from 'io-ts'
import type { Json } from '../../gossip/index.js'
import { Format } from '../../gossip/for-features.js'

/** The requests between replicas, their entries and their hashes. */
export const mapFormat = new Format('shared-map', 1)
/** The header and the lines of a file. */
export const fileFormat = new Format('map-file', 1)
/** The rows in a store. */
export const rowFormat = new Format('map-row', 1)

/** The gossip key of a replica's registration. It is the same in all releases, so that they notice each other's replicas. */
export const replicaKey = 'replica'

const registrationCodec = t.intersection([
  t.type({ format: t.literal(mapFormat.version), id: t.number }),
  t.partial({ storeId: t.string }),
])

export const mapRegistrationOf = (id: number, storeId?: string): Json => ({
  format: mapFormat.version,
  id,
  ...(storeId !== undefined && { storeId }),
})

/** Whether this release can read the registration, and can therefore talk to its replica. */
export const isMapRegistration = registrationCodec.is
