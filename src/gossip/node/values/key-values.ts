import { defer, filter, finalize, type Observable } from 'rxjs'
import { type Json, jsonEqual } from '../../../lib/pure/json.js'
import type { GossipNode } from '../../core/node.js'
import type { PeerState } from '../../core/state/maps/peer-state.js'
import type { PeerName } from '../../core/state/messages/message.js'
import { changes } from '../runtime/streams.js'
import { byName } from './members.js'
import { OpenTables } from './open-tables.js'
import type { NodeParts } from '../runtime/node-parts.js'

export interface KeyQuery {
  /** Queries with the same id have the same result. */
  readonly id: string
  readonly key: string
  /** The live members that pass the `counts` filter. */
  readonly members: () => readonly PeerState[]
  readonly counts: (member: PeerState) => boolean
  readonly jsonOf: (member: PeerState, key: string) => Json | undefined
}

type ByMember = ReadonlyMap<PeerName, unknown>

interface KeyTable {
  readonly isCurrent: boolean
  readonly values: ByMember
  /** Reads what the current step has changed, and returns whether `values` differs. */
  update(): boolean
}

interface Row {
  readonly member: PeerState
  readonly name: PeerName
  readonly json: Json
  readonly value: unknown
}

/** Compares rows by their JSON, since decoded values can be of any type. */
const areSameRows = (a: readonly Row[], b: readonly Row[]): boolean =>
  a.length === b.length && a.every(({ name, json }, i) => name === b[i]?.name && jsonEqual(json, b[i].json))

/**
 * Holds every member's value for a key. After a write, we only read the writer's value again. Validating every
 * member's value would make the cost per second grow with the square of the cluster size.
 */
const keyTable = ({ key, members, counts, jsonOf }: KeyQuery, { driver, streams, values }: NodeParts): KeyTable => {
  const rowOf = (member: PeerState, before?: Row): Row | undefined => {
    const json = jsonOf(member, key)
    // Compare by identity, since an equal value can have its properties in another order.
    if (json === before?.json) return before
    const { value } = values.read(member.name, key, json)
    return json === undefined || value === undefined ? undefined : { member, name: member.name, json, value }
  }
  const rowsOf = (states: readonly PeerState[]): Row[] =>
    states.map((member) => rowOf(member)).filter((row) => row !== undefined)

  /** Reads our own value and the writers' values again. Takes a single pass, since a step can have many writers. */
  const refresh = (rows: readonly Row[], { own, peers }: GossipNode): Row[] => {
    const writers = [...streams.writersOf(key)].flatMap((name) => peers.get(name) ?? [])
    const unread = new Set<PeerState>([own, ...writers.filter(({ status }) => status === 'alive')].filter(counts))
    const kept = rows
      .map((row) => (unread.delete(row.member) ? rowOf(row.member, row) : row))
      .filter((row) => row !== undefined)
    const added = rowsOf([...unread])
    return added.length === 0 ? kept : [...added, ...kept].sort(byName)
  }

  let rows: readonly Row[] | undefined
  let byMember: ByMember | undefined
  let seen: { readonly memberChanges: number; readonly step: number; readonly ownJson: Json | undefined } | undefined
  const ownJson = (): Json | undefined => driver.node && jsonOf(driver.node.own, key)
  // Our own value can expire between steps, and so can everyone's once the node is stopping.
  const hasSameMembers = (): boolean => seen?.memberChanges === streams.memberChanges && !driver.isStopping
  return {
    get isCurrent() {
      const hasAllWrites = seen?.step === streams.stepCount || [...streams.writersOf(key)].length === 0
      return hasSameMembers() && hasAllWrites && seen?.ownJson === ownJson()
    },
    get values() {
      byMember ??= new Map(rows?.map(({ name, value }) => [name, value]))
      return byMember
    },
    update() {
      const { node } = driver
      const before = rows
      rows = before && node && hasSameMembers() ? refresh(before, node) : rowsOf(members()).sort(byName)
      seen = { memberChanges: streams.memberChanges, step: streams.stepCount, ownJson: ownJson() }
      const hasChanged = before === undefined || !areSameRows(before, rows)
      // Also drop the map if an equal value has replaced one of its values, or it would be a second copy.
      if (hasChanged || rows.some(({ json }, i) => json !== before[i]?.json)) byMember = undefined
      return hasChanged
    },
  }
}

/** Implements `values` and `values$`. Each subscriber has its own table, which the getter borrows if it's current. */
export const keyStreams = (parts: NodeParts) => {
  const tables = new OpenTables<KeyTable>()
  const follow$ = (query: KeyQuery): Observable<ByMember> =>
    defer(() => {
      const table = keyTable(query, parts)
      tables.add(query.id, table)
      const ifChanged = (): ByMember | undefined => (table.update() ? table.values : undefined)
      return parts.streams.state$([query.key, changes.peers, changes.self], ifChanged).pipe(
        filter((byMember) => byMember !== undefined),
        finalize(() => tables.delete(query.id, table)),
      )
    })
  const read = (query: KeyQuery): ByMember => {
    const open = tables.current(query.id)
    const table = open ?? keyTable(query, parts)
    if (open === undefined) table.update()
    return table.values
  }
  return { follow$, read }
}
