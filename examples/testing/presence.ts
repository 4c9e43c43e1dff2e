import type { Gossip } from 'grapevine-rx'
import * as t from 'io-ts'
import { filter, map, merge, mergeMap, type Observable, scan, takeUntil, timer } from 'rxjs'

/** The values that each colleague's node publishes. */
export const officeSchema = { status: t.union([t.literal('free'), t.literal('busy')]), room: t.string }

/** The decoded type of `officeSchema`. */
export type OfficeValues = { readonly [K in keyof typeof officeSchema]: t.TypeOf<(typeof officeSchema)[K]> }

/** Each colleague's status, by name. */
export type Presence = Readonly<Record<string, OfficeValues['status'] | 'unreachable'>>

/**
 * Tracks who is in the office. Emits once per current status, then on every change.
 *
 * A colleague whose node fails is shown as unreachable, and removed after `graceMs`. If the node comes back, their
 * status is shown again.
 */
export function presence(
  gossip: Pick<Gossip<OfficeValues>, 'updates$' | 'failures$' | 'membership$' | 'value'>,
  graceMs: number,
): Observable<Presence> {
  const back$ = gossip.membership$.pipe(filter(({ kind }) => kind === 'recovered' || kind === 'restarted'))
  const gone$ = gossip.membership$.pipe(filter(({ kind }) => kind === 'left'))
  const statuses$ = gossip.updates$.pipe(
    mergeMap((update): Change[] => (update.key === 'status' ? [{ peer: update.peer, status: update.value }] : [])),
  )
  const changes$ = merge(
    statuses$,
    back$.pipe(map(({ peer }): Change => ({ peer, status: gossip.value(peer, 'status') }))),
    gone$.pipe(map(({ peer }): Change => ({ peer, status: undefined }))),
    gossip.failures$.pipe(map(({ peer }): Change => ({ peer, status: 'unreachable' }))),
    gossip.failures$.pipe(
      mergeMap(({ peer }) =>
        timer(graceMs).pipe(
          map((): Change => ({ peer, status: undefined })),
          takeUntil(back$.pipe(filter((event) => event.peer === peer))),
        ),
      ),
    ),
  )
  return changes$.pipe(scan(changed, {}))
}

interface Change {
  readonly peer: string
  readonly status: Presence[string] | undefined
}

const changed = (before: Presence, { peer, status }: Change): Presence => {
  const { [peer]: _, ...others } = before
  return status === undefined ? others : { ...others, [peer]: status }
}
