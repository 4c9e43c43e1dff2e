/**
 * A change of a large state travels as a patch of its JSON string. That needs no knowledge of commands, so the sender and the receiver
 * may run different releases.
 */
import { createHash } from 'node:crypto'

/** A part of the earlier string: where it begins, and its length. */
type Span = readonly [from: number, length: number]

/** A string as parts of an earlier one, with new string between them. */
export interface Patch {
  readonly parts: readonly (string | Span)[]
  /** Of the new string. A receiver that has another earlier string notices it by this. */
  readonly digest: string
}

/** A whole string, a patch of the one before, or `null` for an entity that does not exist. */
export type StateUpdate = string | Patch | null

/** A shorter string travels whole. */
const minPatchedLength = 1024
/** A part that both strings have is found by its first characters. */
const probeLength = 48
/** Each miss searches the whole earlier string. After this many, the rest of the new string travels as it is. */
const maxMisses = 64

export const updateBetween = (before: string | null, after: string | null): StateUpdate => {
  if (before === null || after === null || after.length < minPatchedLength) return after
  const parts = partsOf(before, after)
  return parts.length === 1 ? after : { parts, digest: digestOf(after) }
}

/** Returns the new state, or `undefined` if the update is a patch that does not fit `before`. */
export const applyUpdate = (before: string | null, update: StateUpdate): string | null | undefined => {
  if (typeof update === 'string' || update === null) return update
  const textOf = (part: string | Span): string =>
    typeof part === 'string' ? part : (before ?? '').slice(part[0], part[0] + part[1])
  const after = update.parts.map(textOf).join('')
  return digestOf(after) === update.digest ? after : undefined
}

const digestOf = (json: string): string => createHash('sha256').update(json).digest('base64').slice(0, 16)

const partsOf = (before: string, after: string): Patch['parts'] => {
  const parts: (string | Span)[] = []
  /** The parts cover `after` up to here. */
  let covered = 0
  let probeAt = 0
  /** Edits usually keep the order of the string, so a search begins where the last part has ended. */
  let searchFrom = 0
  let misses = 0
  while (probeAt + probeLength <= after.length && misses < maxMisses) {
    const probe = after.slice(probeAt, probeAt + probeLength)
    let found = before.indexOf(probe, searchFrom)
    if (found === -1) {
      misses += 1
      found = before.indexOf(probe)
    }
    if (found === -1) {
      // The step doubles, so a long new part costs few misses.
      probeAt += Math.max(probeLength, probeAt - covered)
      continue
    }
    const length = commonLength(before.slice(found), after.slice(probeAt))
    parts.push(after.slice(covered, probeAt), [found, length])
    covered = probeAt + length
    probeAt = covered
    searchFrom = found + length
  }
  return [...parts, after.slice(covered)]
}

/** The length of the common beginning. V8 compares slices many times faster than a loop compares characters. */
const commonLength = (a: string, b: string): number => {
  const max = Math.min(a.length, b.length)
  let length = 0
  for (const step of [4096, 512, 64, 8, 1]) {
    while (length + step <= max && a.slice(length, length + step) === b.slice(length, length + step)) length += step
  }
  return length
}
