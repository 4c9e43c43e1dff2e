import { digestMaxVersion } from '../../../../src/gossip/core/state/maps/peer-state.js'
import type { Replica } from '../../../../src/gossip/core/state/peers/replica.js'
import { only, type Step } from '../checkers/step.js'
import { type Lease, type Process, type Progress, runningMs, type Write } from './log.js'

/** The longest gap between two deliveries of a backlog that counts as steady. */
const stallMs = 1000
/** How long a reader takes to notice that a backlog has stalled. */
const checkIntervalMs = 150
/** The longest stall that a reader may sit out. This is the default `pauseToleranceMs`. */
const toleratedStallMs = 4000
/** How long a reader may wait for its writer's next answer: a heartbeat until it asks, and then a stall. */
const maxSilenceMs = 1000 + toleratedStallMs
/** An abandoned lease may outlive its deadline by this many times its reader's lag. */
const maxLags = 4
const roundingMs = 5

/** Logs which versions a process has published, and how far it has received and read its peers' maps. */
export const logProgress = (process: Process, { node: { own, peers }, input, effects }: Step, atMs: number): void => {
  advance(process.published, { generation: own.generation, version: own.maxVersion, atMs })
  for (const { key } of only(effects, 'own-update')) {
    const entry = own.entries.get(key)
    if (entry === undefined || entry.kind === 'expired') continue
    process.versionsByKey.set(key, [...(process.versionsByKey.get(key) ?? []), entry.version])
  }
  const logRead = (peer: Replica): void => {
    const read = { generation: peer.generation, version: digestMaxVersion(peer), atMs }
    process.reads.set(peer.address.host, advance(process.reads.get(peer.address.host) ?? [], read))
  }
  // A crashed writer's buffered writes are merged without a message.
  for (const peer of peers.failed) logRead(peer)
  if (input.kind !== 'message' || !('deltas' in input.message)) return
  for (const { name, generation, fromVersion, toVersion, gcVersion } of input.message.deltas) {
    const peer = peers.get(name)
    if (peer?.generation !== generation) continue
    logRead(peer)
    const { host } = peer.address
    const before = process.received.get(host)
    const version = Math.max(peer.maxVersion, before?.generation === generation ? before.version : 0)
    if (Math.max(fromVersion, gcVersion) <= version && toVersion > version)
      process.received.set(host, { generation, version: toVersion, atMs })
  }
}

const advance = (history: Progress[], next: Progress): Progress[] => {
  const last = history.at(-1)
  if (last?.generation !== next.generation || last.version !== next.version) history.push(next)
  return history
}

export const isOfWriter = ({ published }: Process, { generation }: Pick<Progress, 'generation'>): boolean =>
  published.at(-1)?.generation === generation

const readsOf = (reader: Process, writer: Process): Progress[] =>
  (reader.reads.get(writer.host) ?? []).filter((read) => isOfWriter(writer, read))

/** Returns the versions at which the writer published `write` or a later write of the same lease. */
export const versionsFrom = ({ writer, key }: Lease, write: Write): number[] =>
  (writer.versionsByKey.get(key) ?? []).filter((version) => version >= write.minVersion)

/**
 * Returns whether a backlog allows the reader to still have a value that was due at `dueMs`. The reader must really be
 * behind the writer and making progress, and once the lease has ended, the delay must be in proportion to its lag.
 * During a stall, it may only wait for the answer of a writer that has run recently.
 *
 * @param heldMs How long the reader may have held the value for another reason before the backlog began.
 */
export const isPostponedByBacklog = (
  reader: Process,
  { writer, writes }: Lease,
  { dueMs, heldMs }: { readonly dueMs: number; readonly heldMs: number },
  nowMs: number,
): boolean => {
  const reads = readsOf(reader, writer)
  const last = reads.findLast(({ atMs }) => atMs < nowMs - roundingMs)
  const unreadSinceMs = ({ version }: Progress): number =>
    writer.published.find((write) => write.version > version)?.atMs ?? Infinity
  if (last === undefined || unreadSinceMs(last) > nowMs) return false
  const latest = reads.findLast(({ atMs }) => atMs <= nowMs) as Progress
  const isStalled =
    runningMs(reader, { fromMs: latest.atMs, toMs: nowMs }) > toleratedStallMs + checkIntervalMs + roundingMs
  if (isStalled && runningMs(writer, { fromMs: nowMs - toleratedStallMs, toMs: nowMs }) === 0) return false
  const lagsMs = reads.map((read, i) => {
    const untilMs = reads[i + 1]?.atMs ?? nowMs
    return untilMs < dueMs ? 0 : untilMs - unreadSinceMs(read)
  })
  // A reader with a partial copy also waits for the writer's word.
  const allowedMs = isStalled ? maxSilenceMs : Math.max(maxSilenceMs, maxLags * Math.max(...lagsMs))
  const endedMs = Math.max(dueMs, (writes.at(-1) as Write).endsMs)
  return runningMs(reader, { fromMs: endedMs, toMs: nowMs }) <= heldMs + allowedMs + checkIntervalMs
}

/**
 * Returns whether the reader has steadily been working its way toward `next`, the write that replaces its value.
 * That's not so once it has passed the write's version, which means that a later renewal has moved the key further on.
 * A resync may take it back before that version, but can't bring back the write.
 */
export const isReadingToward = (reader: Process, lease: Lease, next: Write, nowMs: number): boolean => {
  const reads = readsOf(reader, lease.writer)
  const timesMs = [next.atMs, ...reads.map(({ atMs }) => atMs).filter((atMs) => atMs > next.atMs), nowMs]
  const [version = Infinity] = versionsFrom(lease, next)
  return (
    timesMs.every((atMs, i) => atMs - (timesMs[i - 1] ?? atMs) < stallMs) &&
    reads.length > 0 &&
    reads.every((read) => read.version < version)
  )
}
