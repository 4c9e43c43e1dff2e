/**
 * Who is online in which room, on all nodes of a cluster. An entry ends with the process that tracks it.
 *
 * @see docs/guides/presence.md
 * @module
 */
export { createPresence } from './create-presence.js'
export type { Presence, PresenceChange, PresenceEntry, PresenceList, Tracked } from './types.js'
