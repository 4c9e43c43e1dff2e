/** A number of hits that expire at the same time. */
export interface HitGroup {
  /** When the hits expire, relative to the creation of their counter. */
  readonly endsMs: number
  readonly hits: number
}

/** Beyond this many groups, the hits within each hundredth of the window are merged. That bounds the list for any limit. */
const exactGroups = 100

export const hitsOf = (groups: readonly HitGroup[]): number => groups.reduce((sum, { hits }) => sum + hits, 0)

export const liveAt = (groups: readonly HitGroup[], nowMs: number): readonly HitGroup[] =>
  groups.filter(({ endsMs }) => endsMs > nowMs)

/** Inserts a group into a list that is sorted by `endsMs`. A merge may make a hit expire later, but never earlier. */
export const withGroup = (groups: readonly HitGroup[], added: HitGroup, windowMs: number): readonly HitGroup[] => {
  const intervalOf = ({ endsMs }: HitGroup): number => Math.floor((endsMs * exactGroups) / windowMs)
  const index = groups.findLastIndex(({ endsMs }) => endsMs <= added.endsMs)
  if (groups.length >= exactGroups) {
    for (const neighborIndex of [index, index + 1]) {
      const neighbor = groups[neighborIndex]
      if (neighbor === undefined || intervalOf(neighbor) !== intervalOf(added)) continue
      const endsMs = Math.max(neighbor.endsMs, added.endsMs)
      return groups.with(neighborIndex, { endsMs, hits: neighbor.hits + added.hits })
    }
  }
  return groups.toSpliced(index + 1, 0, added)
}

/** Returns a sorted list that has, at each time, as many live hits as the fuller of two lists. */
export const maxOfGroups = (one: readonly HitGroup[], other: readonly HitGroup[]): readonly HitGroup[] => {
  const hitsAt = (ms: number): number => Math.max(hitsOf(liveAt(one, ms)), hitsOf(liveAt(other, ms)))
  const endsMs = [...one, ...other].map((group) => group.endsMs).sort((a, b) => a - b)
  return endsMs
    .map((ms, index) => ({ endsMs: ms, hits: hitsAt(endsMs[index - 1] ?? -Infinity) - hitsAt(ms) }))
    .filter(({ hits }) => hits > 0)
}
