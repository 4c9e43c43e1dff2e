import * as E from 'fp-ts/lib/Either.js'
import type {
  PositionalDigest,
  WholeListDigest,
  SectionedDigest,
  Sections,
  Versions,
} from '../../../core/protocol/message.js'
import { isCount, notCount, readCounts } from './count.js'
import { joinDigits, splitDigits } from './digits.js'
import { fault, type Read, within } from './fault.js'
import type { Reader } from './properties.js'

const [leastParts, mostParts] = [5, 6]
const checkEnd = 2 ** 32

/** Digits in base 91, or `!` for a peer that is not alive. A space and as many second digits may follow. */
const truncatedPattern = /^[!#-[\]-~]*(?: [!#-[\]-~]*)?$/

/**
 * Reads a positional digest; `undefined` if there is none.
 *
 * `[fingerprint, start, heartbeats, ...]`. If the heartbeats are a text, a checksum and the versions or their fingerprint follow. If they
 * are a list, versions and sections follow.
 */
const read = (input: unknown): Read<PositionalDigest | undefined> => {
  if (input === undefined) return E.right(undefined)
  if (!Array.isArray(input) || input.length < leastParts || input.length > mostParts)
    return fault(`columns of ${leastParts} or ${mostParts} parts`, input)
  const columns: readonly unknown[] = input
  const listFingerprint = columns[0]
  const start = columns[1]
  const heartbeats = columns[2]
  if (!isCount(listFingerprint)) return notCount('a fingerprint of a membership list', listFingerprint, [0])
  if (!isCount(start)) return notCount('a position in a membership list', start, [1])
  return typeof heartbeats === 'string'
    ? readWholeList(listFingerprint, start, heartbeats, columns)
    : readSectioned(listFingerprint, start, columns)
}

/** Reads the rest of a digest with truncated heartbeats. */
const readWholeList = (
  listFingerprint: number,
  firstPosition: number,
  text: string,
  columns: readonly unknown[],
): Read<WholeListDigest> => {
  if (!truncatedPattern.test(text)) return fault('truncated heartbeats', text, [2])
  const { lower: truncatedHeartbeats, upper: upperDigits } = splitDigits(text)
  const checksum = columns[3]
  if (upperDigits !== undefined && upperDigits.length !== truncatedHeartbeats.length)
    return fault('two digits of each heartbeat', text, [2])
  if (!isCount(checksum) || checksum >= checkEnd) return notCount('a checksum of 32 bits', checksum, [3])
  if (columns.length === leastParts) {
    const maps = columns[4]
    return isCount(maps)
      ? E.right({ listFingerprint, firstPosition, truncatedHeartbeats, upperDigits, checksum, versions: maps })
      : notCount('a fingerprint of versions', maps, [4])
  }
  const versions = readVersions(columns, 4, truncatedHeartbeats.length)
  return E.isRight(versions)
    ? E.right({ listFingerprint, firstPosition, truncatedHeartbeats, upperDigits, checksum, versions: versions.right })
    : versions
}

/** Reads the rest of a digest with sections. */
const readSectioned = (
  listFingerprint: number,
  firstPosition: number,
  columns: readonly unknown[],
): Read<SectionedDigest> => {
  const heartbeats = readCounts('heartbeats', columns[2], Infinity)
  if (E.isLeft(heartbeats)) return within(2, heartbeats.left)
  const versions = readVersions(columns, 3, heartbeats.right.length)
  if (E.isLeft(versions)) return versions
  const sections = readSections(columns[5])
  if (E.isLeft(sections)) return within(5, sections.left)
  return E.right({
    listFingerprint,
    firstPosition,
    sections: sections.right,
    heartbeats: heartbeats.right,
    versions: versions.right,
  })
}

/** Reads two lists of versions for up to `most` peers. The first is at index `place`. */
const readVersions = (columns: readonly unknown[], place: number, most: number): Read<Versions> => {
  const max = readCounts('versions', columns[place], most)
  if (E.isLeft(max)) return within(place, max.left)
  const gc = readCounts('gc versions', columns[place + 1], most)
  return E.isRight(gc) ? E.right({ max: max.right, gc: gc.right }) : within(place + 1, gc.left)
}

const readSections = (input: unknown): Read<Sections> => {
  if (!Array.isArray(input) || input.length !== 4) return fault('sections of 4 parts', input)
  const [count, first, ...lists] = input as readonly unknown[]
  if (!isCount(count)) return notCount('how many sections there are', count, [0])
  if (!isCount(first)) return notCount('the first section', first, [1])
  if (first >= count) return fault(`a section of ${count}`, first, [1], 'out-of-bounds')
  const sizes = readCounts('sizes', lists[0], count)
  if (E.isLeft(sizes)) return within(2, sizes.left)
  const fingerprints = readCounts('fingerprints', lists[1], sizes.right.length)
  if (E.isLeft(fingerprints)) return within(3, fingerprints.left)
  return E.right({ sectionCount: count, firstSection: first, sizes: sizes.right, fingerprints: fingerprints.right })
}

/** Writes a positional digest as JSON. No digit needs an escape. */
export const positionalDigestText = (columns: PositionalDigest): string => {
  const { listFingerprint, firstPosition, versions } = columns
  if (columns.sections !== undefined) {
    const { sectionCount, firstSection, sizes, fingerprints } = columns.sections
    const { max, gc } = columns.versions
    return JSON.stringify([
      listFingerprint,
      firstPosition,
      columns.heartbeats,
      max,
      gc,
      [sectionCount, firstSection, sizes, fingerprints],
    ])
  }
  const truncated = joinDigits(columns.truncatedHeartbeats, columns.upperDigits)
  const text = `[${listFingerprint},${firstPosition},"${truncated}",${columns.checksum},`
  if (typeof versions === 'number') return `${text}${versions}]`
  return `${text}${JSON.stringify(versions.max)},${JSON.stringify(versions.gc)}]`
}

export const positionalDigestPart: Reader<PositionalDigest | undefined> = { read }
