/** The lowest and the highest protocol version that a node speaks. It speaks all versions between them, too. */
export type VersionRange = readonly [min: number, max: number]

/** The versions that this release speaks, for gossip and for messages. Read docs/internals/protocol.md before you change them. */
export const protocolVersions: VersionRange = [1, 1]

/**
 * The version that two nodes use with each other: the highest one that both speak. `undefined` if there is none.
 *
 * @example commonVersion([1, 2], [2, 3]) // 2
 */
export const commonVersion = (theirs: VersionRange, ours: VersionRange = protocolVersions): number | undefined => {
  const version = Math.min(theirs[1], ours[1])
  return version >= Math.max(theirs[0], ours[0]) ? version : undefined
}

/**
 * Names a range in a diagnostic.
 *
 * @example formatVersions([1, 2]) // 'protocol versions 1 to 2'
 */
export const formatVersions = ([min, max]: VersionRange): string =>
  min === max ? `protocol version ${min}` : `protocol versions ${min} to ${max}`
