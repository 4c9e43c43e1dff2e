import { defer, filter, type Observable } from 'rxjs'
import { type Json, jsonEqual } from '../../../lib/pure/json.js'
import type { GossipNode } from '../../core/node.js'
import type { PeerState } from '../../core/state/maps/peer-state.js'
import type { PeerName } from '../../core/state/messages/message.js'
import { changes } from '../runtime/streams.js'
import { byName } from './members.js'
import type { NodeParts } from '../runtime/node-parts.js'

interface KeyQuery {
  readonly key: string
  /** The live members that pass the `counts` filter. */
  readonly members: () => readonly PeerState[]
  readonly counts: (member: PeerState) => boolean
  readonly jsonOf: (member: PeerState, key: string) => Json | undefined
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
 * Implements `values$` for a single key. After a write, we only read the writer's value again. Validating every
 * member's value would make the cost per second grow with the square of the cluster size.
 */
export const keyValues$ = (
  { key, members, counts, jsonOf }: KeyQuery,
  { driver, streams, values }: NodeParts,
): Observable<ReadonlyMap<PeerName, unknown>> => {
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

  return defer(() => {
    let rows: readonly Row[] | undefined
    let memberChanges = -1
    return streams.state$([key, changes.peers, changes.self], () => {
      // Our own value can expire between steps, and so can everyone's once the node is stopping.
      const { node, isStopping } = driver
      const hasSameMembers = memberChanges === streams.memberChanges && node !== undefined && !isStopping
      memberChanges = streams.memberChanges
      const before = rows
      rows = before && hasSameMembers ? refresh(before, node) : rowsOf(members()).sort(byName)
      // `distinctUntilChanged` would hold on to the rows it last emitted, which is a second copy of the values.
      return before && areSameRows(before, rows) ? undefined : new Map(rows.map(({ name, value }) => [name, value]))
    })
  }).pipe(filter((byMember) => byMember !== undefined))
}
