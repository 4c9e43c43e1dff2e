/**
 * Presence lists the users that are online in each room, across all nodes of a cluster. An entry ends with the process that tracks it.
 *
 * @see docs/guides/presence.md
 * @module
 */
export { createPresence } from './create-presence.js'
export type { PresenceItem, PresenceList } from '../../lib/presence-list.js'
export type { Presence, PresenceChange, PresenceEntry, PresenceOptions, Tracked } from './types.js'
