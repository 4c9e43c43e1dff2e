/** The inclusive range of protocol versions that a node supports. */
export type VersionRange = readonly [min: number, max: number]

/**
 * The versions this release supports for gossip and messaging. Read docs/internals/protocol.md before changing them.
 */
export const protocolVersions: VersionRange = [1, 1]

/** Returns the highest version that both nodes support, or `undefined` if there is none. */
export const commonVersion = (theirs: VersionRange, ours: VersionRange = protocolVersions): number | undefined => {
  const version = Math.min(theirs[1], ours[1])
  return version >= Math.max(theirs[0], ours[0]) ? version : undefined
}

export const formatVersions = ([min, max]: VersionRange): string =>
  min === max ? `protocol version ${min}` : `protocol versions ${min} to ${max}`
