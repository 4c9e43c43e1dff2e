import { defer, merge, type Observable } from 'rxjs'
import { perform } from '../../../lib/pure/operators.js'
import type { Effect } from '../../core/state/journal.js'
import type { PeerState } from '../../core/state/maps/peer-state.js'
import { type FamilyReader, FamilyTable } from '../../../lib/family-table.js'
import { matchesKey } from '../../../lib/key-family.js'
import type { NodeParts } from './node-parts.js'
import { isReserved } from '../runtime/typed-values.js'

/** `values$` of a family. Unlike a fold of `updates$`, it is a stream of state: it emits once for a step, and before its events. */
export const familyValues$ = (
  family: string,
  currentMembers: () => readonly PeerState[],
  jsonOf: FamilyReader<PeerState>['jsonOf'],
  { driver, streams, values }: NodeParts,
): Observable<ReadonlyMap<string, unknown>> =>
  defer(() => {
    const includes = (key: string): boolean => !isReserved(key) && matchesKey(family, key)
    const table = new FamilyTable<PeerState>({
      keysOf: ({ entries }) => Array.from(entries.snapshot().values(includes), ({ key }) => key),
      jsonOf,
      decode: ({ name }, key, json) => values.read(name, key, json).value,
    })
    const tableChange = Symbol()
    const readMembers = (): void => table.setMembers(new Map(currentMembers().map((member) => [member.name, member])))
    let { memberChanges } = streams
    const readStep = (effects: readonly Effect[]): void => {
      const before = table.values
      if (memberChanges !== streams.memberChanges) readMembers()
      memberChanges = streams.memberChanges
      for (const effect of effects) {
        if (effect.kind === 'update') refresh(effect.update.peer, effect.update.key)
        else if (effect.kind === 'own-update') refresh(driver.node?.name, effect.key)
      }
      if (table.values !== before) streams.change(tableChange)
    }
    const refresh = (member: string | undefined, key: string): void => {
      if (member !== undefined && includes(key)) table.refresh(member, key)
    }
    readMembers()
    const values$ = streams.state$([tableChange], () => table.values)
    return merge(streams.steps$.pipe(perform(readStep)), values$)
  })
