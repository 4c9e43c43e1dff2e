import type { Json } from '../index.js'
import { Format, versionOf } from '../lib/format.js'

/** The requests between holders, their entries and their hashes. */
export const mapFormat = new Format('shared-map', 1)
/** The header and the lines of a file. */
export const fileFormat = new Format('map-file', 1)

/** The only key that a holder publishes. It is the same in all releases, so that each of them notices the holders of the others. */
export const replicaKey = 'replica'

export const mapRegistrationOf = (id: number): Json => ({ format: mapFormat.version, id })

/** Whether this release can read the announcement, and thus talk to its holder. */
export const isMapRegistration = (json: unknown): json is { readonly id: number } =>
  versionOf(json) === mapFormat.version && typeof (json as { readonly id?: unknown }).id === 'number'
