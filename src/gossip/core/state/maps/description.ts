import type { Description } from '../messages/message.js'
import { rolesKey, zoneKey } from './peer-state.js'
import type { VersionedMap } from './versioned-map.js'

// A process's roles and zone never change, and every delta repeats them, just as it repeats the address. Only a delta
// can add a peer, so a peer has them from its first appearance, whichever of its entries have arrived. A delta from a
// 1.0 node omits them, and we then find them in the entries.

/** The limits of the `roles` and `zone` options. We ignore a peer's roles or zone if they exceed these. */
export const maxRoles = 16
export const maxRoleLength = 64
export const maxZoneLength = 255

const isRole = (role: unknown): role is string => typeof role === 'string' && role.length <= maxRoleLength

const validRoles = (roles: unknown): Description['roles'] =>
  Array.isArray(roles) && roles.length <= maxRoles && roles.every(isRole) ? roles : undefined

const validZone = (zone: unknown): Description['zone'] =>
  typeof zone === 'string' && zone.length <= maxZoneLength ? zone : undefined

/** Copies a delta's roles and zone, without any that exceed the limits. */
export const descriptionIn = ({ roles, zone }: Description): Description => ({
  roles: validRoles(roles),
  zone: validZone(zone),
})

export const rolesIn = (entries: VersionedMap): Description['roles'] => validRoles(entries.get(rolesKey)?.value)

export const zoneIn = (entries: VersionedMap): Description['zone'] => validZone(entries.get(zoneKey)?.value)
