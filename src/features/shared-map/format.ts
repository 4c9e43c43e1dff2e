import * as t from 'io-ts'
import type { Json } from '../../gossip/index.js'
import { Format } from '../../gossip/for-features.js'

/** The wire format for requests between replicas, including entries and hashes. */
export const mapFormat = new Format('shared-map', 1)
/** The format of a map file's header and lines. */
export const fileFormat = new Format('map-file', 1)
/** The format of a map's rows in a store. */
export const rowFormat = new Format('map-row', 1)

/** The gossip key under which a replica registers. It never changes, so different releases can detect each other. */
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
