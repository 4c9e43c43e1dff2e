import type { PeerState } from './peer-state.js'

/**
 * A node tells its peers about itself in reserved entries of its own map, so gossip needs no message for that. Most nodes have
 * neither entry. The keys begin with a NUL character, which hides them from the application.
 */

/** Holds the option `roles`. It is the first write of a node, so it arrives with the node's introduction. */
export const rolesKey = '\0roles'

/** Holds `true` from the moment at which the node drains. */
export const drainingKey = '\0draining'

export const isMemberKey = (key: string): boolean => key === rolesKey || key === drainingKey

const noRoles: readonly string[] = Object.freeze([])

/** The roles of a member. An entry that is not a list of strings counts as no role. */
export const rolesOf = ({ entries }: PeerState): readonly string[] => {
  const roles = entries.get(rolesKey)?.value
  return Array.isArray(roles) && roles.every((role) => typeof role === 'string') ? Object.freeze(roles) : noRoles
}

export const isDraining = ({ entries }: PeerState): boolean => entries.get(drainingKey)?.value === true
