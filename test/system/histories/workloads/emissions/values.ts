import type { Peer, Update } from 'grapevine-rx'
import { map, type Observable } from 'rxjs'
import { onEach, type Reader, readerOf } from './reader.js'
import { rules } from './rules.js'
import { describeLife, hasBeenReady, isEnding, type Life, serves, type Truth, type Write } from './truth.js'

/** The only key with a TTL. Its writer keeps renewing it. */
export const leaseKey = 'lease'

/** One member's value for one key. */
export interface Row {
  readonly name: string
  readonly key: string
  readonly value: unknown
}

type Members = ReadonlyMap<string, Pick<Peer, 'status' | 'generation'>>

/** Returns a check that each value was written under its name and key, and isn't older than the one before. */
const writeCheck = ({ truth, violate }: Reader): ((row: Row) => Write | undefined) => {
  const latest = new Map<string, number>()
  return ({ name, key, value }) => {
    const write = truth.writeOf(value)
    const id = `${key} of ${name}`
    if (write?.writer.process.name !== name || write.key !== key) {
      violate(rules.value, `${id} was never set to ${JSON.stringify(value)}`)
      return undefined
    }
    const before = latest.get(id) ?? 0
    if (write.id < before) violate(rules.value, `${id} goes back from write ${before} to ${write.id}`)
    latest.set(id, write.id)
    return write
  }
}

/**
 * Returns a check for the successive states of one stream. It returns the writes that the state shows.
 *
 * @param mayBeFiltered Whether the stream's filter may have excluded a writer.
 */
export const statesCheck = (
  reader: Reader,
  mayBeFiltered: (writer: Life) => boolean = () => false,
): ((rows: readonly Row[], members: Members) => Write[]) => {
  const { truth, violate } = reader
  const checkWrite = writeCheck(reader)
  let before: Write[] = []
  return (rows, members) => {
    const isListed = ({ process, generations }: Life): boolean =>
      generations.has(members.get(process.name)?.generation ?? 0)
    const writes = rows.flatMap((row) => checkWrite(row) ?? [])
    for (const { writer, key } of writes)
      if (!isListed(writer)) violate(rules.value, `${key} is from ${writer.process.id}, which isn't the listed process`)
    for (const { writer, key, isDeleted } of before) {
      if (isDeleted || writes.some((write) => write.writer === writer && write.key === key)) continue
      const isAlive = isListed(writer) && members.get(writer.process.name)?.status === 'alive'
      if (isAlive && truth.isCalm && writer.generations.size === 1 && !mayBeFiltered(writer))
        violate(rules.removal, `${key} of ${describeLife(writer)} is gone`)
    }
    before = writes
    return writes
  }
}

const rowsOf = (key: string, byMember: ReadonlyMap<string, unknown>): Row[] =>
  Array.from(byMember, ([name, value]) => ({ name, key, value }))

/** Checks `updates$`, `values$` and `family$` against what was written. The stream laws compare them with the getters. */
export const watchValues = (truth: Truth, life: Life): void => {
  const { gossip } = life.process
  const watch = (where: string, rows$: Observable<Row[]>): void => {
    const reader = readerOf(truth, life, where)
    const check = statesCheck(reader)
    onEach(reader, rows$, (rows) => {
      if (gossip.status !== 'stopped') check(rows, gossip.members)
    })
  }
  watch('values$', gossip.values$('item:1').pipe(map((values) => rowsOf('item:1', values))))
  watch('family$', gossip.family$('item:*').pipe(map((family) => [...family].flatMap((one) => rowsOf(...one)))))
  watchFilter(readerOf(truth, life, 'a filtered values$'))
  watchUpdates(readerOf(truth, life, 'updates$'))
}

const watchFilter = (reader: Reader): void => {
  const { life, violate } = reader
  const { gossip } = life.process
  const filter = { role: 'worker', includeDraining: false, includeStarting: false }
  const check = statesCheck(reader, ({ phases }) => phases.some((flags) => flags !== 'ready' && flags !== 'starting'))
  onEach(reader, gossip.values$('url', filter), (values) => {
    if (gossip.status === 'stopped') return
    if (JSON.stringify([...values]) !== JSON.stringify([...gossip.values('url', filter)]))
      violate(rules.getters, 'it differs from values')
    for (const { writer } of check(rowsOf('url', values), gossip.members))
      if (!serves(writer, filter.role) || !hasBeenReady(writer)) violate(rules.filter, describeLife(writer))
  })
}

const watchUpdates = (reader: Reader): void => {
  const { truth, life, violate } = reader
  const checkWrite = writeCheck(reader)
  onEach(reader, life.process.gossip.updates$, (update) => {
    const { peer: name, key, kind, value, previous } = update
    if (kind === 'set') return void checkWrite({ name, key, value })
    const write = truth.writeOf(previous)
    if (write === undefined || !hasCause(truth, update, write))
      violate(rules.removal, `${key} of ${name} is ${kind} (${update.reason ?? 'no reason'})`)
  })
}

const hasCause = (
  truth: Truth,
  update: Exclude<Update<Record<string, unknown>>, { kind: 'set' }>,
  { writer, key, isDeleted }: Write,
): boolean => {
  const { name, startMs } = writer.process
  if (update.reason === 'restarted') {
    const isReplaced = truth.lives.some(({ process }) => process.name === name && process.startMs > startMs)
    return isReplaced || writer.generations.size > 1
  }
  if (update.reason === 'forgotten') return isEnding(writer)
  if (!truth.isCalm) return true
  return update.kind === 'deleted' ? isDeleted : key === leaseKey && isEnding(writer)
}
