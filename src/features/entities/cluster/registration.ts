/** The gossip value by which a process offers to host an entity type. docs/internals/protocol.md describes the format. */
import * as t from 'io-ts'
import { Format, versionOf } from '../../../gossip/for-features.js'
import { memoizeByIdentity } from '../../common/memoize.js'
import { Process } from './process.js'
import { struct } from './rpcs.js'

/** Covers the registrations, the topics and RPCs, and the hashes that choose an owner. */
export const entitiesFormat = new Format('entities', 1)

/** The name of the type follows this prefix in the key of a registration. */
export const registrationPrefix = 'process/'

/** A process registers only if it has the `role` that its own options name, so a deploy can change that option. */
const Registration = struct({ process: Process, isClosing: t.boolean, storeId: t.string })
export type Registration = t.TypeOf<typeof Registration>

export type RegistrationStatus =
  | { readonly kind: 'registration'; readonly registration: Registration }
  /** The registration has an unknown format, so this process cannot work with the member. */
  | { readonly kind: 'unreadable'; readonly version: unknown }
  | { readonly kind: 'none' }

export const encodeRegistration = (value: Registration) => ({ format: entitiesFormat.version, ...value })

export const decodeRegistration = memoizeByIdentity((json): RegistrationStatus => {
  if (json === undefined) return { kind: 'none' }
  const version = versionOf(json)
  return version === entitiesFormat.version && Registration.is(json)
    ? { kind: 'registration', registration: json }
    : { kind: 'unreadable', version }
})
