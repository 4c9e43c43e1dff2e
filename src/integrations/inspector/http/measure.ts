import { defer, ignoreElements, map, merge, type Observable, sampleTime, tap, withLatestFrom } from 'rxjs'
import type { Gossip } from '../../../index.js'
import type { Measurements } from './measurements.js'

const intervalMs = 1000

/** Measures a node each second while somebody subscribes. */
export function measure(gossip: Gossip): Observable<Measurements> {
  return defer(() => {
    const contacted = new Set<string>()
    const rounds$ = gossip.rounds$.pipe(
      tap(({ contacts }) => contacts.forEach(({ peer }) => peer !== undefined && contacted.add(peer))),
      ignoreElements(),
    )
    const measurements$ = gossip.phi$.pipe(
      sampleTime(intervalMs),
      withLatestFrom(gossip.pressure$),
      map(([phi, pressure]) => {
        const message = { node: gossip.name, at: Date.now(), phi: rounded(phi), pressure, contacted: [...contacted] }
        contacted.clear()
        return message
      }),
    )
    return merge(rounds$, measurements$)
  })
}

/** Two decimals are more than a chart shows, and keep the messages short. */
const rounded = (phis: ReadonlyMap<string, number>): Record<string, number> =>
  Object.fromEntries([...phis].map(([name, phi]) => [name, Math.round(phi * 100) / 100]))
