/**
 * Tracks which users are online in each room, across the whole cluster. Entries are removed automatically when the
 * process that tracks them goes away.
 *
 * @see docs/guides/presence.md
 * @module
 */
export { createPresence } from './create-presence.js'
export type { PresenceItem, PresenceList } from '../../lib/presence-list.js'
export type { Presence, PresenceChange, PresenceEntry, PresenceOptions, Tracked } from './types.js'
