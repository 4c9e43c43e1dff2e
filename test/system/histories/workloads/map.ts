import { createSharedMap, type SharedMap } from 'grapevine-rx/shared-map'
import { takeUntil } from 'rxjs'
import { calmUntilMs, isDisturbed, isStranded } from '../disturbance.js'
import type { History, Process } from '../history.js'
import { seconds } from '../report.js'
import type { Application, Workload } from '../workload.js'

/**
 * A write in the model. The model ignores clocks, and only assumes that a write replaces every write to the same key
 * that its writer had seen.
 */
export interface Write {
  /** The index in the list of all writes, which is also the value that a `set` writes. */
  readonly id: number
  readonly key: string
  readonly isDeletion: boolean
  readonly writer: Process
  readonly atMs: number
  readonly replaces: ReadonlySet<Write>
  /** When `replicated()` confirmed that a peer has the write. */
  confirmedMs: number
  /** When `replicated()` resolved, even if no peer confirmed the write. */
  resolvedMs: number
}

/** One process's entries at a point in time. */
export interface Snapshot {
  readonly reader: Process
  readonly atMs: number
  readonly entries: ReadonlyMap<string, number>
}

export type Numbers = SharedMap<Record<string, number>>

/** Every process sets and deletes keys in a shared map, and calls `replicated()` after half of its writes. */
export const map: Workload = {
  name: 'map',
  actEveryMs: 1000,
  settleMs: 20_000,
  begin: (history) => {
    const writes: Write[] = []
    const maps = new Map<Process, Numbers>()
    const whenReady: Snapshot[] = []
    const snapshotOf = (reader: Process): Snapshot => ({
      reader,
      atMs: history.nowMs,
      entries: maps.get(reader)!.entries(),
    })
    return {
      start: (process) => {
        const map = createSharedMap<Record<string, number>>(process.gossip, 'numbers')
        maps.set(process, map)
        const { ready, act } = startWriter(history, process, map, writes)
        return { ready: ready.then(() => whenReady.push(snapshotOf(process))), act }
      },
      check: () => {
        for (const snapshot of whenReady) {
          const owed = writes.filter((write) => write.confirmedMs < snapshot.atMs && canReach(history, snapshot, write))
          history.count('confirmed writes checked at ready()', owed.length)
          expectWrites(history, 'ready() has each confirmed write', snapshot, owed, writes)
        }
        const last = history.running.map(snapshotOf)
        const contents = new Set(last.map(({ entries }) => [...entries].sort().join(' ')))
        if (contents.size > 1) history.violate('all nodes have the same entries', [...contents].join('\n    '))
        const lasting = writes.filter((write) => mustLast(history, write))
        expectWrites(history, 'a write lasts, unless its process is killed or reports it', last[0]!, lasting, writes)
      },
    }
  },
}

/** @param hasOwnFault Whether the workload has injected its own fault, in addition to the planned one. */
export const startWriter = (
  history: History,
  process: Process,
  map: Numbers,
  writes: Write[],
  hasOwnFault = () => false,
): Application => {
  const { dice } = history
  const seen = new Set<Write>()
  const replaced = new Set<Write>()
  const see = (write: Write): void => {
    if (replaced.has(write))
      history.violate('no replaced or deleted value returns', `${process.id}: ${describe(write)}`)
    for (const known of [write, ...write.replaces]) seen.add(known)
    for (const earlier of write.replaces) replaced.add(earlier)
  }
  map.changes$.pipe(takeUntil(process.ended$)).subscribe(({ key, value, previous }) => {
    history.trace(process, `sees ${key} = ${value}`)
    if (!map.isReady) history.violate('streams emit nothing before ready()', `${process.id}: ${key}`)
    if (previous !== undefined) replaced.add(writes[previous]!)
    if (value !== undefined) see(writes[value]!)
  })
  const act = (): void => {
    const id = writes.length
    // Write each key only a few times, so that later writes rarely hide the loss of an earlier one.
    const key = id === 0 || dice.chance(0.5) ? `key-${id}` : dice.one(writes.slice(-20)).key
    const isDeletion = map.get(key) !== undefined && dice.chance(0.5)
    const replaces = new Set([...seen].filter((write) => write.key === key))
    const write = {
      id,
      key,
      isDeletion,
      writer: process,
      atMs: history.nowMs,
      replaces,
      confirmedMs: Infinity,
      resolvedMs: Infinity,
    }
    writes.push(write)
    history.trace(process, `makes ${describe(write)}`)
    history.count(isDeletion ? 'deletions' : 'writes')
    see(write)
    if (isDeletion) map.delete(key)
    else map.set(key, id)
    if (dice.chance(0.5)) confirm(history, map, write, hasOwnFault)
  }
  return { ready: map.ready().then(() => map.entries().forEach((id) => see(writes[id]!))), act }
}

const confirm = (history: History, map: Numbers, write: Write, hasOwnFault: () => boolean): void => {
  const { writer } = write
  map.replicated().then(
    (peers) => {
      history.trace(writer, `has write ${write.id} confirmed by ${peers} peers`)
      if (!writer.wasKilled) write.resolvedMs = history.nowMs
      if (peers > 0 && !writer.wasKilled) write.confirmedMs = history.nowMs
    },
    (cause: unknown) => {
      history.count('rejections of replicated()')
      if (history.nowMs < calmUntilMs(history) && writer.leaveMs === Infinity && !hasOwnFault())
        history.violate('only a fault fails replicated()', `${describe(write)}: ${String(cause)}`)
    },
  )
}

/** Checks that the snapshot reflects each write in `owed`, or a later or concurrent write to the same key. */
export const expectWrites = (
  history: History,
  rule: string,
  { reader, entries }: Snapshot,
  owed: readonly Write[],
  writes: readonly Write[],
): void => {
  for (const write of owed) {
    const value = entries.get(write.key)
    const causes =
      value === undefined ? writes.filter(({ key, isDeletion }) => isDeletion && key === write.key) : [writes[value]!]
    if (causes.every((cause) => write.replaces.has(cause)))
      history.violate(rule, `${reader.id} has ${value} after ${describe(write)}`)
  }
}

/** Checks whether a new process could reach any replica of a confirmed write. Only a partition can prevent that. */
const canReach = (history: History, { reader, atMs }: Snapshot, write: Write): boolean => {
  const { fault, processes } = history
  if (fault?.kind !== 'partition') return true
  const isConnected = (other: Process): boolean => !isDisturbed(history, [reader, other], reader.startMs, atMs)
  if (write.confirmedMs >= fault.fromMs)
    return isConnected(write.writer) && !isStranded(history, write.writer, write.atMs, write.confirmedMs)
  return processes.some((other) => other.readyMs < atMs && other.endMs > atMs && isConnected(other))
}

const mustLast = (history: History, write: Write): boolean => {
  const { writer, confirmedMs } = write
  if (isStranded(history, write.writer, write.atMs, write.confirmedMs)) return false
  const isReported = writer.diagnostics.some(({ kind }) => kind === 'not-handed-over')
  return confirmedMs < Infinity || !(writer.wasKilled || isReported)
}

const describe = ({ id, key, isDeletion, writer, atMs, confirmedMs }: Write): string => {
  const confirmed = confirmedMs < Infinity ? `, confirmed at ${seconds(confirmedMs)}` : ''
  return `write ${id} (${writer.id} ${isDeletion ? 'deletes' : 'sets'} ${key} at ${seconds(atMs)}${confirmed})`
}
