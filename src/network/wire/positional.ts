import * as t from 'io-ts'
import type { PositionalDigest, PositionalReply, Sections, Versions } from '../../core/protocol/message.js'
import { countBytes, fixedBytes, maxDigits } from './bytes.js'
import { converted, guard, Invalid, list, optional, tuple } from './combinators.js'
import { heartbeat, integer, version } from './scalars.js'

const maxChecksum = 2 ** 32 - 1

const fingerprint = integer('a fingerprint')
const position = integer('a position')
const count = integer('a count')
const checksum = integer('a checksum', 0, maxChecksum)
const versions = list(version)

/** One digit in base 91 for each position. A space and the upper digits may follow. */
const digits = (pattern: RegExp): t.Type<string> =>
  guard('digits in base 91', (input) => typeof input === 'string' && pattern.test(input))

/** `!` stands for a peer that is not alive. */
const heartbeatDigits = digits(/^[!#-[\]-~]*(?: [!#-[\]-~]*)?$/)
const incrementDigits = digits(/^[#-[\]-~]*(?: [#-[\]-~]+)?$/)

const splitDigits = (text: string) => text.split(' ') as [lower: string, upper?: string]
const joinDigits = (lower: string, upper: string | undefined): string =>
  upper === undefined ? lower : `${lower} ${upper}`

/** `[count, first, sizes, fingerprints]` */
const sections = tuple('sections', [count, position, list(count), list(fingerprint)])

export const emptySectionsBytes = fixedBytes(',[_,_,[_],[_]]') + 2 * maxDigits

// The three forms of a digest, named by what the receiver is likely to have. Max versions come before gc versions.
const sameVersions = tuple('a digest', [fingerprint, position, heartbeatDigits, checksum, fingerprint])
const sameList = tuple('a digest', [fingerprint, position, heartbeatDigits, checksum, versions, versions])
const otherList = tuple('a digest', [fingerprint, position, list(heartbeat), versions, versions, sections])

/** The longest form without its columns, and with room for a fingerprint of versions. It also bounds a reply. */
export const emptyPositionalBytes = fixedBytes('"k":[_,_,"_ _",_,[_],[_]],') + 3 * maxDigits + countBytes(maxChecksum)

/** Like `t.union`, but with one error. The errors of the forms that the sender did not mean would mislead. */
const oneOf = <const Forms extends [t.Mixed, t.Mixed, ...t.Mixed[]]>(name: string, forms: Forms) =>
  guard<t.TypeOf<Forms[number]>>(name, t.union(forms).is)

export const positionalDigest = converted(oneOf('a positional digest', [sameVersions, sameList, otherList]), {
  decode: (parts) => (otherList.is(parts) ? decodeSectioned(parts) : decodeWholeList(parts)),
  encode: (digest: PositionalDigest) => {
    const { listFingerprint, firstPosition } = digest
    if (digest.sections !== undefined) {
      const { heartbeats, versions, sections } = digest
      return [listFingerprint, firstPosition, heartbeats, versions.max, versions.gc, encodeSections(sections)] as const
    }
    const { checksum, versions } = digest
    const text = joinDigits(digest.truncatedHeartbeats, digest.upperDigits)
    return typeof versions === 'number'
      ? ([listFingerprint, firstPosition, text, checksum, versions] as const)
      : ([listFingerprint, firstPosition, text, checksum, versions.max, versions.gc] as const)
  },
})

const tooManyVersions = new Invalid('there are more versions than heartbeats')
const lengthOf = ({ max, gc }: Versions): number => Math.max(max.length, gc.length)

const decodeWholeList = (parts: t.TypeOf<typeof sameVersions | typeof sameList>): PositionalDigest | Invalid => {
  const [listFingerprint, firstPosition, text, checksum] = parts
  const [truncatedHeartbeats, upperDigits] = splitDigits(text)
  const versions = parts.length === 5 ? parts[4] : { max: parts[4], gc: parts[5] }
  const { length } = truncatedHeartbeats
  if ((upperDigits?.length ?? length) !== length) return new Invalid('the numbers of lower and upper digits differ')
  if (typeof versions !== 'number' && lengthOf(versions) > length) return tooManyVersions
  return { listFingerprint, firstPosition, truncatedHeartbeats, upperDigits, checksum, versions }
}

const decodeSectioned = (parts: t.TypeOf<typeof otherList>): PositionalDigest | Invalid => {
  const [listFingerprint, firstPosition, heartbeats, max, gc, [sectionCount, firstSection, sizes, fingerprints]] = parts
  const versions = { max, gc }
  if (lengthOf(versions) > heartbeats.length) return tooManyVersions
  if (firstSection >= sectionCount) return new Invalid('the first section does not exist')
  if (sizes.length > sectionCount) return new Invalid('there are more sizes than sections')
  if (fingerprints.length > sizes.length) return new Invalid('there are more fingerprints than sizes')
  const sections = { sectionCount, firstSection, sizes, fingerprints }
  return { listFingerprint, firstPosition, sections, heartbeats, versions }
}

const encodeSections = ({ sectionCount, firstSection, sizes, fingerprints }: Sections) =>
  [sectionCount, firstSection, sizes, fingerprints] as const

/** `[fingerprint, increments, named]`. `named` lists sections, or is `null` if the versions differ. */
const increments = tuple('increments', [fingerprint, incrementDigits, optional(t.union([t.null, list(position)]))])

/** `null` if the responder could not read the digest. */
export const positionalReply = converted(oneOf('a positional reply', [increments, t.null]), {
  decode: (parts): PositionalReply | null | Invalid => {
    if (parts === null) return null
    const [listFingerprint, text, named] = parts
    const [heartbeatIncrements, upperDigits] = splitDigits(text)
    if ((upperDigits?.length ?? 0) > heartbeatIncrements.length) return new Invalid('there are too many upper digits')
    return named === null
      ? { listFingerprint, heartbeatIncrements, upperDigits, versionsDiffer: true }
      : { listFingerprint, heartbeatIncrements, upperDigits, namedSections: named }
  },
  encode: (reply: PositionalReply | null) => {
    if (reply === null) return null
    const text = joinDigits(reply.heartbeatIncrements, reply.upperDigits)
    const named = reply.namedSections ?? (reply.versionsDiffer === true ? null : undefined)
    return named === undefined
      ? ([reply.listFingerprint, text] as const)
      : ([reply.listFingerprint, text, named] as const)
  },
})
