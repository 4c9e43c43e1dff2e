/**
 * A key's counter. It's a state-based CRDT similar to a G-counter: each writer updates its own share, and the total is
 * their sum.
 *
 * Counters only record usage. Each command carries the limit and window, since a deploy can change those while the
 * counter lives on. Times are whole milliseconds on the local monotonic clock.
 */
export type Counter = Share[]

export interface Share {
  readonly writerId: number
  /**
   * The share's version. When copies are merged, the higher version wins. The writer only uses even numbers, and
   * `clear` advances to the next odd number. A cleared share therefore beats the version it cleared, but loses to the
   * writer's next one, which has hits that `clear` didn't see.
   */
  version: number
  /** When the share expires. Even an empty share is kept until then, as a tombstone that overrides older copies. */
  expiresMs: number
  /** When the current period began. What counts as a period depends on the algorithm. */
  sinceMs: number
  /** When the client was last blocked, and its count at that time. */
  block: HitGroup
  groups: HitGroup[]
}

export interface HitGroup {
  atMs: number
  readonly hits: number
}

/**
 * The identity under which a process writes shares. A process gets a new writer ID whenever it takes over keys, because
 * it may have lost the shares that it wrote earlier. With the same ID, a merge would keep only the old share or the new
 * one instead of counting both.
 */
export interface Writer {
  readonly id: number
  version: number
  /** When the owner took over its keys, in Unix milliseconds. */
  readonly claimedAtMs?: number
}

export interface Command {
  readonly kind: 'increment' | 'decrement' | 'read' | 'reset'
  readonly windowMs: number
  readonly limit: number
  /** How long a client is blocked after it has exceeded the limit. */
  readonly blockMs: number
}

/** A rate-limiting algorithm. A key's owner applies it to the counter; other processes apply it to their estimates. */
export interface Algorithm {
  /** Adds hits that a process has already admitted. They're counted even if they exceed the limit. */
  add(counter: Counter, writer: Writer, group: HitGroup, command: Command): void
  /** Applies a command and returns the number of hits admitted, which is negative for a decrement. */
  apply(counter: Counter, writer: Writer, command: Command, nowMs: number): number
}

/**
 * A pseudo-writer that tracks resets. Its empty share gets a higher version on each reset and expires a window later.
 */
const resetWriterId = -2
const noBlock: HitGroup = { atMs: 0, hits: 0 }
/** Beyond this many groups, hits are bucketed into hundredths of the window, which bounds a share's size. */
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

/**
 * Adds a group of hits and drops any that are at least `windowMs` older. When two groups are combined, they take the
 * later time, so a hit can expire late but never early.
 */
export const withGroup = (groups: readonly HitGroup[], added: HitGroup, windowMs: number): HitGroup[] => {
  const live = groups.filter(({ atMs }) => atMs > added.atMs - windowMs)
  const stepMs = live.length < exactGroups ? 1 : windowMs / exactGroups
  const near = live.findLast(({ atMs }) => Math.floor(atMs / stepMs) === Math.floor(added.atMs / stepMs))
  if (near === undefined) return [...live, added]
  const combined = { atMs: Math.max(near.atMs, added.atMs), hits: near.hits + added.hits }
  return live.map((group) => (group === near ? combined : group))
}

/** Bumps the version of a writer's share and returns the share for the caller to modify. */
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

/**
 * Resets a counter. The reset needs a higher version than all earlier resets, or a merge would undo it. A new owner may
 * not know those versions if the processes that had them were unresponsive, so we also use the time at which it claimed
 * its keys as a lower bound.
 */
export const reset = (counter: Counter, { claimedAtMs = 0 }: Writer, nowMs: number): void => {
  const version = Math.max(lastResetOf(counter).version, 2 * Math.floor(claimedAtMs))
  clear(counter)
  write(counter, { id: resetWriterId, version }, nowMs)
}

/** Extends each share's expiry to cover the command's window and block duration. */
export const extendExpiry = (counter: Counter, { windowMs, blockMs }: Command): void => {
  for (const share of counter) {
    share.expiresMs = Math.max(share.expiresMs, share.sinceMs + windowMs, latestOf(share.groups) + windowMs)
    if (share.block.hits > 0) share.expiresMs = Math.max(share.expiresMs, share.block.atMs + blockMs)
  }
}

/**
 * Merges two copies of a counter, keeping the newer version of each share. If one copy is already up to date, returns
 * that same object, preferring `ours`. A copy that missed a reset is discarded, so an owner recovering from a hang
 * can't restore old hits.
 *
 * Times are sent relative to the moment of sending, so network delay shifts each copy's times by a different amount. We
 * take shares from a single copy where possible, so that shares in the same fixed window still expire together.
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
