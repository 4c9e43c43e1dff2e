/**
 * The counter of one key is a state-based CRDT, like a G-counter: each writer counts in a share of its own, and the count is the sum.
 *
 * A counter records only usage. The limit and the window come with each command, because counters outlive the settings of a release.
 * All times are whole milliseconds on the monotonic clock of the process that has the copy.
 */
export type Counter = Share[]

export interface Share {
  readonly writerId: number
  /** The writer uses even versions. `clear` moves to the next odd one, so it cannot overwrite hits that it has not seen. */
  version: number
  /** An empty share also stays until this time, as a tombstone for its older copies. */
  expiresMs: number
  /** When the current period began. Each algorithm defines its periods. */
  sinceMs: number
  /** When the client was last blocked, and its count at that time. */
  block: HitGroup
  groups: HitGroup[]
}

export interface HitGroup {
  atMs: number
  readonly hits: number
}

/** A process gets a new id whenever it takes over keys, because it may have lost the shares that it wrote earlier. */
export interface Writer {
  readonly id: number
  version: number
  /** The Unix time at which an owner took over its keys. */
  readonly claimedAtMs?: number
}

export interface Command {
  readonly kind: 'increment' | 'decrement' | 'read' | 'reset'
  readonly windowMs: number
  readonly limit: number
  /** How long a client is blocked after it has exceeded the limit. */
  readonly blockMs: number
}

/** A rate-limiting algorithm. The owner of a key applies it to the counter, and other processes apply it to their estimates. */
export interface Algorithm {
  /** Adds hits that a process has already admitted, so they count even beyond the limit. */
  add(counter: Counter, writer: Writer, group: HitGroup, command: Command): void
  /** Applies a command, and returns how many hits it has admitted. The result is negative if it has taken hits back. */
  apply(counter: Counter, writer: Writer, command: Command, nowMs: number): number
}

/** This writer's share has no hits. Its version rises with each reset, and it expires a window after the last one. */
const resetWriterId = -2
const noBlock: HitGroup = { atMs: 0, hits: 0 }
/** Beyond this many groups, the hits within each hundredth of the window are combined. That bounds a share for any limit. */
const exactGroups = 100

export const hitsOf = (groups: readonly HitGroup[]): number => groups.reduce((sum, { hits }) => sum + hits, 0)

export const groupsAfter = (counter: Counter, afterMs: number): HitGroup[] => {
  const found: HitGroup[] = []
  for (const { groups } of counter) for (const group of groups) if (group.atMs > afterMs) found.push(group)
  return found
}

export const latestOf = (groups: readonly HitGroup[]): number =>
  groups.reduce((ms, { atMs }) => Math.max(ms, atMs), -Infinity)

export const sinceOf = (counter: Counter): number =>
  counter.reduce((ms, { sinceMs }) => Math.max(ms, sinceMs), -Infinity)

/** Adds a group, and drops those that are a window older. Combining two groups may make a hit count longer, but never shorter. */
export const withGroup = (groups: readonly HitGroup[], added: HitGroup, windowMs: number): HitGroup[] => {
  const live = groups.filter(({ atMs }) => atMs > added.atMs - windowMs)
  const stepMs = live.length < exactGroups ? 1 : windowMs / exactGroups
  const near = live.findLast(({ atMs }) => Math.floor(atMs / stepMs) === Math.floor(added.atMs / stepMs))
  if (near === undefined) return [...live, added]
  const combined = { atMs: Math.max(near.atMs, added.atMs), hits: near.hits + added.hits }
  return live.map((group) => (group === near ? combined : group))
}

/** Returns the share of a writer with a new version, so that the caller may change it. */
export const write = (counter: Counter, writer: Writer, sinceMs: number): Share => {
  let share = counter.find(({ writerId }) => writerId === writer.id)
  if (share === undefined) {
    share = { writerId: writer.id, version: 0, expiresMs: sinceMs, sinceMs, block: noBlock, groups: [] }
    counter.push(share)
  }
  writer.version += 2
  share.version = writer.version
  share.sinceMs = sinceMs
  return share
}

export const clear = (counter: Counter): void => {
  for (const share of counter) {
    if (share.version % 2 === 0) share.version += 1
    share.block = noBlock
    share.groups = []
  }
}

const lastResetOf = (counter: Counter): Pick<Share, 'version' | 'expiresMs'> =>
  counter.find(({ writerId }) => writerId === resetWriterId) ?? { version: 0, expiresMs: -Infinity }

/** A new owner lacks the earlier resets if all their holders hang. The time of its claim still puts its own after them. */
export const reset = (counter: Counter, { claimedAtMs = 0 }: Writer, nowMs: number): void => {
  const version = Math.max(lastResetOf(counter).version, 2 * Math.floor(claimedAtMs))
  clear(counter)
  write(counter, { id: resetWriterId, version }, nowMs)
}

/** Keeps each share for as long as it matters to commands with these settings. */
export const extendExpiry = (counter: Counter, { windowMs, blockMs }: Command): void => {
  for (const share of counter) {
    share.expiresMs = Math.max(share.expiresMs, share.sinceMs + windowMs, latestOf(share.groups) + windowMs)
    if (share.block.hits > 0) share.expiresMs = Math.max(share.expiresMs, share.block.atMs + blockMs)
  }
}

/**
 * Keeps the higher version of each share. If one copy has all of these, the result is that copy itself, preferably `ours`.
 * A copy that has missed a reset loses as a whole, or an owner that returns from a hang would bring back the old hits.
 *
 * The times of two copies differ by the delay of their messages. So all shares come from one copy where possible, and those of one
 * fixed window still end together.
 */
export const merge = (ours: Counter, theirs: Counter, nowMs: number): Counter => {
  const resetOrder = lastResetOf(ours).version - lastResetOf(theirs).version
  const later = resetOrder > 0 ? ours : theirs
  if (resetOrder !== 0 && lastResetOf(later).expiresMs > nowMs) return later
  const sharesNewerThan = (counter: Counter, shares: Counter): Counter =>
    shares.filter(
      (share) => !counter.some(({ writerId, version }) => writerId === share.writerId && version >= share.version),
    )
  if (sharesNewerThan(ours, theirs).length === 0) return ours
  const kept = sharesNewerThan(theirs, ours)
  return kept.length === 0 ? theirs : [...kept, ...sharesNewerThan(kept, theirs)]
}
