/** What the processes of a type publish through gossip. docs/internals/protocol.md describes the format. */
import { Format, versionOf } from '../../lib/format.js'
import type { Process } from './replica-set.js'

/** Covers the registrations, the topics with their steps, and the hashes that choose a shard and its replica set. */
export const entitiesFormat = new Format('entities', 1)

/** The name of the type follows this prefix in the key of a registration. */
export const registrationPrefix = 'process/'

/** What each process that may hold shards publishes for a type. Each applies its own `role` to itself, so a deploy may change it. */
export type Registration = { readonly process: Process; readonly isClosing: boolean; readonly hasStore: boolean }

/** What a process publishes in place of its registration when its entities have ended. */
export type Deregistration = {
  /** The shards of which it knew that other processes vote on them. It has passed no other shard on. */
  readonly sharedShards: readonly number[]
}

/** What the key of a registration says about a member. */
export type Announcement =
  | { readonly kind: 'registration'; readonly registration: Registration }
  | { readonly kind: 'deregistration'; readonly deregistration: Deregistration }
  /** The member may hold any entity. */
  | { readonly kind: 'unreadable'; readonly version: unknown }
  /** The member has published nothing, or the deregistration of another version. */
  | { readonly kind: 'none' }

export const mayHold = ({ kind }: Announcement): boolean => kind === 'registration' || kind === 'unreadable'

export const encodeAnnouncement = (value: Registration | Deregistration) => ({
  format: entitiesFormat.version,
  ...value,
})

export const decodeAnnouncement = (json: unknown): Announcement => {
  if (json === undefined) return { kind: 'none' }
  const version = versionOf(json)
  const isKnown = version === entitiesFormat.version
  const { process, isClosing, hasStore, sharedShards } = Object(json) as Record<string, unknown>
  if (Array.isArray(sharedShards))
    return isKnown ? { kind: 'deregistration', deregistration: json as Deregistration } : { kind: 'none' }
  const isValid = typeof process === 'string' && typeof isClosing === 'boolean' && typeof hasStore === 'boolean'
  return isKnown && isValid
    ? { kind: 'registration', registration: json as Registration }
    : { kind: 'unreadable', version }
}
