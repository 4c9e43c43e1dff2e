import { expectWrites, type Write as MapWrite } from '../map.js'
import type { Reader } from './reader.js'
import { rules } from './rules.js'
import { isEnding, type Life, type Write } from './truth.js'

/** Each process tracks one user for its whole life. */
export const userOf = ({ process }: Life): string => `user of ${process.id}`

/** Returns a check for the successive presence lists of one stream. A list maps each user to its metadata. */
export const presenceCheck = ({ truth, life, violate }: Reader): ((list: ReadonlyMap<string, unknown>) => void) => {
  const latest = new Map<string, Write>()
  let before: Life[] | undefined
  return (list) => {
    const listed: Life[] = []
    for (const [user, metas] of list) {
      const [meta, ...others] = metas as unknown[]
      const write = truth.writeOf(meta)
      const last = latest.get(user)
      if (write?.key !== user || others.length > 0 || write.id < (last?.id ?? 0)) {
        violate(rules.presence, `${user} has ${JSON.stringify(metas)} after write ${last?.id}`)
        continue
      }
      if (last !== undefined && before?.includes(write.writer) === false && truth.isCalm)
        violate(rules.presence, `${user} is listed again`)
      latest.set(user, write)
      listed.push(write.writer)
    }
    const owed = truth.isCalm && !isEnding(life) ? (before ?? truth.settledBefore(life)) : []
    for (const other of owed)
      if (!isEnding(other) && !listed.includes(other)) violate(rules.presence, `${userOf(other)} is missing`)
    before = listed
  }
}

/**
 * Returns a check for the successive states of a shared map in one stream. Each state must reflect the writes in the
 * one before, and the first must reflect those that were confirmed before the reader started.
 */
export const mapCheck = (
  { truth: { history }, life: { process }, violate }: Reader,
  writes: readonly MapWrite[],
): ((entries: ReadonlyMap<string, number>) => void) => {
  const isSafe = ({ confirmedMs, writer }: MapWrite): boolean =>
    history.fault === undefined && confirmedMs < process.startMs && !writer.wasKilled
  let shown: readonly MapWrite[] | undefined
  const gone = new Set<MapWrite>()
  return (entries) => {
    const now = [...entries].flatMap(([key, id]) => {
      const write = writes[id]
      if (write?.key === key && !write.isDeletion && !gone.has(write)) return [write]
      violate(rules.map, `${key} has ${id}, which was never written or had been replaced`)
      return []
    })
    const replaced = shown?.filter(({ key, id }) => entries.get(key) !== id)
    const snapshot = { reader: process, atMs: history.nowMs, entries }
    expectWrites(history, rules.map, snapshot, replaced ?? writes.filter(isSafe), writes)
    for (const write of replaced ?? []) gone.add(write)
    shown = now
  }
}
