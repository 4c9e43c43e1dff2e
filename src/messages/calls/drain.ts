/**
 * A node that drains asks its peers about `drainTopic`. A peer replies once it knows that the node drains, and so after the last request
 * that it has routed there. The reply names its own peers, because one that has just joined may know the node before the node knows it.
 */
import { catchError, concat, EMPTY, expand, filter, first, from, map, mergeAll, takeUntil, timer } from 'rxjs'
import type { PeerName } from '../../index.js'
import type { MessagesContext } from '../context.js'
import { drainTopic } from '../topics.js'
import type { Requests } from './requests.js'

/**
 * Completes when no request runs in either direction, and no further one is on its way.
 *
 * @param replyTimeoutMs How long to wait for the peers. `undefined` if no peer can have routed a request here.
 */
export const drained$ = (context: MessagesContext, requests: Requests, replyTimeoutMs: number | undefined) => {
  const { gossip, directory, scheduler, runningRequests } = context
  const idle$ = runningRequests.pipe(first((count) => count === 0))
  if (replyTimeoutMs === undefined) return idle$
  const asked = new Set([gossip.name])
  const ask$ = (peer: unknown) => {
    if (typeof peer !== 'string' || asked.has(peer)) return EMPTY
    asked.add(peer)
    return requests.call$<unknown[]>('request', peer, drainTopic, undefined, {}).pipe(
      mergeAll(),
      catchError(() => EMPTY),
    )
  }
  return concat(from(directory.livePeers).pipe(expand(ask$), takeUntil(timer(replyTimeoutMs, scheduler))), idle$)
}

export const drainReply$ = ({ gossip, directory }: MessagesContext, caller: PeerName) =>
  gossip.peers$.pipe(
    filter((peers) => peers.get(caller)?.isReady !== true),
    map(() => [...directory.livePeers]),
  )
