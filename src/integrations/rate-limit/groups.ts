/** A number of hits that count until the same time. */
export interface Group {
  readonly endsMs: number
  readonly hits: number
}

/** Beyond this many groups, the hits within each hundredth of the window share one. So a high limit needs no longer list. */
const exactGroups = 100

export const hitsOf = (groups: readonly Group[]): number => groups.reduce((sum, { hits }) => sum + hits, 0)

export const liveAt = (groups: readonly Group[], nowMs: number): readonly Group[] =>
  groups.filter(({ endsMs }) => endsMs > nowMs)

/** Adds a group to a list that is sorted by the ends. A hit may end later for that, but never earlier. */
export const withGroup = (groups: readonly Group[], added: Group, windowMs: number): readonly Group[] => {
  const slotOf = ({ endsMs }: Group): number => Math.floor((endsMs * exactGroups) / windowMs)
  const index = groups.findLastIndex(({ endsMs }) => endsMs <= added.endsMs)
  if (groups.length >= exactGroups) {
    for (const neighborIndex of [index, index + 1]) {
      const neighbor = groups[neighborIndex]
      if (neighbor === undefined || slotOf(neighbor) !== slotOf(added)) continue
      const endsMs = Math.max(neighbor.endsMs, added.endsMs)
      return groups.with(neighborIndex, { endsMs, hits: neighbor.hits + added.hits })
    }
  }
  return groups.toSpliced(index + 1, 0, added)
}
