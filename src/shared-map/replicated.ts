import { catchError, combineLatest, defer, filter, map, merge, type Observable, timeout } from 'rxjs'
import type { PeerName } from '../index.js'
import { GossipError, ValueError } from '../lib/errors.js'
import { messageOf, show } from '../lib/show.js'
import type { Replica } from './replica.js'
import type { ReplicatedOptions } from './types.js'

/** `replicated` could not confirm the writes. They are not undone, and may still spread. */
export class ReplicationError extends GossipError {
  readonly code = 'REPLICATION'
}

/** How far a write has come among the live holders. */
interface Tally {
  /** The holders that have not confirmed it. */
  readonly silent: readonly PeerName[]
  /** How many have confirmed it, and do not drain. */
  readonly confirmed: number
}

/** Emits the number of peers that hold the writes so far, once these are safe. It sends nothing: it waits for the pushes. */
export const replicated$ = (replica: Replica, { peers, timeoutMs = 10_000 }: ReplicatedOptions): Observable<number> => {
  if (!Number.isInteger(peers ?? 0) || (peers ?? 0) < 0 || !(timeoutMs > 0 && timeoutMs < 2 ** 31)) {
    throw new ValueError(
      `"peers" must be an integer from 0 on and "timeoutMs" positive, not ${show({ peers, timeoutMs })}`,
    )
  }
  const { name, space, ownWrites, file } = replica
  const lastWrite = ownWrites.count
  const fail = (reason: string, cause?: unknown): never => {
    throw new ReplicationError(`the writes to the shared map "${name}" are not safe yet: ${reason}`, { cause })
  }
  // Only a node that is current knows all holders.
  const isEnough = ({ silent, confirmed }: Tally): boolean =>
    peers === undefined ? silent.length === 0 && replica.isCurrent() : confirmed >= peers
  const tally$ = merge(ownWrites.progress$, replica.isCurrent$).pipe(
    map(() => tallyOf(replica, lastWrite)),
    filter(isEnough),
  )
  const saved$ = defer(async () => file?.save()).pipe(
    catchError((cause: unknown) => fail(`cannot save ${file?.path}: ${messageOf(cause)}`, cause)),
  )
  const timedOut = (): never => fail(explainTimeout(replica, tallyOf(replica, lastWrite), { peers, timeoutMs }))
  return combineLatest({ tally: tally$, saved: saved$ }).pipe(
    map(({ tally }) => tally.confirmed),
    timeout({ first: timeoutMs, scheduler: space.scheduler, with: timedOut }),
  )
}

const tallyOf = ({ gossip, holders, ownWrites }: Replica, write: number): Tally => {
  const silent = new Set(ownWrites.lacking(write).map((holder) => holder.name))
  const counts = (peer: PeerName): boolean => !silent.has(peer) && gossip.peers.get(peer)?.isDraining !== true
  return { silent: [...silent], confirmed: [...holders.live.keys()].filter(counts).length }
}

const explainTimeout = (replica: Replica, { silent, confirmed }: Tally, options: ReplicatedOptions): string => {
  const wanted = options.peers ?? confirmed + silent.length
  const reasons = [`${confirmed} of ${wanted} peers hold them after ${options.timeoutMs} ms`]
  if (silent.length > 0) reasons.push(`no confirmation from ${silent.slice(0, 3).join(', ')}`)
  if (!replica.isCurrent()) reasons.push('the map is not ready')
  if (replica.file?.isSaved === false) reasons.push('the file is not saved')
  return reasons.join('; ')
}
