/**
 * Delta encoding for large states. A patch describes the new JSON string in terms of the previous one. It needs no
 * knowledge of commands, so the sender and the receiver may run different releases.
 */
import { createHash } from 'node:crypto'
import * as t from 'io-ts'

/** A part of the earlier string: where it begins, and its length. */
const Span = t.readonly(t.tuple([t.number, t.number]))
type Span = t.TypeOf<typeof Span>

/** A string as a sequence of literal strings and of spans that are copied from the previous string. */
const Patch = t.type({
  parts: t.readonlyArray(t.union([t.string, Span])),
  /** A hash of the new string. It lets the receiver detect that it has applied the patch to the wrong string. */
  digest: t.string,
})
export type Patch = t.TypeOf<typeof Patch>

/** A whole string, a patch of the one before, or `null` for an entity that does not exist. */
export const StateUpdate = t.union([t.string, Patch, t.null])
export type StateUpdate = t.TypeOf<typeof StateUpdate>

/** A state with fewer characters is sent in full. */
const minPatchedLength = 1024
/** The search for a common span looks for this many of its first characters. */
const probeLength = 48
/** Each miss scans the whole previous string. After this many misses, the rest of the new string is sent as a literal. */
const maxMisses = 64

export const updateBetween = (before: string | null, after: string | null): StateUpdate => {
  if (before === null || after === null || after.length < minPatchedLength) return after
  const parts = partsOf(before, after)
  return parts.length === 1 ? after : { parts, digest: digestOf(after) }
}

/** Returns the new state, or `undefined` if the update is a patch that does not fit `before`. */
export const applyUpdate = (before: string | null, update: StateUpdate): string | null | undefined => {
  if (update === null || typeof update === 'string') return update
  const contentOf = (part: string | Span): string =>
    typeof part === 'string' ? part : (before ?? '').slice(part[0], part[0] + part[1])
  const after = update.parts.map(contentOf).join('')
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
