/** The gossip value by which a process offers to host an entity type. docs/internals/protocol.md describes the format. */
import * as t from 'io-ts'
import { Format, versionOf } from '../../lib/format.js'
import { memoizeByIdentity } from '../../lib/memoize.js'
import { Process } from './replica-set.js'
import { struct } from './rpcs.js'

/** Covers the registrations, the topics and RPCs, and the hashes that choose a shard and its replica set. */
export const entitiesFormat = new Format('entities', 1)

/** The name of the type follows this prefix in the key of a registration. */
export const registrationPrefix = 'process/'

/** A process registers only if it has the `role` that its own options name, so a deploy can change that option. */
const Registration = struct({
  process: Process,
  isClosing: t.boolean,
  /** `null` with the replicated backend. */
  storeId: t.union([t.string, t.null]),
})
export type Registration = t.TypeOf<typeof Registration>

/** Replaces the registration when the process closes the type. */
const Deregistration = struct({
  /** The shards that had other voters or spare replicas, as far as this process knew. It has handed over no other shard. */
  sharedShards: t.readonlyArray(t.number),
})
export type Deregistration = t.TypeOf<typeof Deregistration>

/** The decoded value of a member's registration key. */
export type RegistrationStatus =
  | { readonly kind: 'registration'; readonly registration: Registration }
  | { readonly kind: 'deregistration'; readonly deregistration: Deregistration }
  /** The registration has an unknown format, so the member may hold any entity. */
  | { readonly kind: 'unreadable'; readonly version: unknown }
  /** The member has published nothing, or the deregistration of another version. */
  | { readonly kind: 'none' }

export const mayHoldShards = ({ kind }: RegistrationStatus): boolean => kind === 'registration' || kind === 'unreadable'

export const encodeRegistration = (value: Registration | Deregistration) => ({
  format: entitiesFormat.version,
  ...value,
})

export const decodeRegistration = memoizeByIdentity((json): RegistrationStatus => {
  if (json === undefined) return { kind: 'none' }
  const version = versionOf(json)
  const isKnown = version === entitiesFormat.version
  if (Deregistration.is(json)) return isKnown ? { kind: 'deregistration', deregistration: json } : { kind: 'none' }
  return isKnown && Registration.is(json)
    ? { kind: 'registration', registration: json }
    : { kind: 'unreadable', version }
})
