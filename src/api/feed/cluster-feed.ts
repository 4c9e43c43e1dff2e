import {
  asyncScheduler,
  auditTime,
  defer,
  filter,
  map,
  merge,
  type Observable,
  type SchedulerLike,
  startWith,
  tap,
} from 'rxjs'
import { formatAddress } from '../../core/lib/address.js'
import type { Gossip, Peer } from '../types.js'
import type { MembershipEvent } from '../../core/events.js'
import type { ClusterFeedMessage, MemberView } from './message.js'
import type { GossipInstance } from '../gossip.js'

/** Selects the content of a feed. */
export interface ClusterFeedOptions<V extends object> {
  /** The keys whose values are sent. Default: all. List them if the feed leaves your servers. */
  readonly keys?: readonly (keyof V & string)[]
}

/** Changes are collected for this long, so that a busy cluster causes at most ten messages per second. */
const collectMs = 100
/** A message follows at least this often. It keeps proxies from closing the connection and shows the client that it works. */
export const feedKeepAliveMs = 10_000

/**
 * The cluster as a stream of JSON messages for browsers: first all members with their values, then the changes. Each value is
 * the JSON that travels between nodes, because a decoded value such as a bigint or a `Set` has no JSON form.
 *
 * Cold: each subscriber gets a first message of its own. Completes when the node stops. `grapevine-rx/angular` reads it; any
 * other page can use `EventSource`.
 *
 * @example
 * \@Sse('cluster')
 * cluster() { return clusterFeed(this.gossip, { keys: ['load'] }).pipe(map((data) => ({ data }))) }
 */
export function clusterFeed<V extends object>(
  gossip: Gossip<V>,
  { keys }: ClusterFeedOptions<V> = {},
  scheduler: SchedulerLike = asyncScheduler,
): Observable<ClusterFeedMessage> {
  return defer(() => {
    const differences = new Differences(gossip as Source<V>, keys)
    let sentMs = scheduler.now()
    return merge(
      gossip.membership$.pipe(tap((event) => differences.events.push(event))),
      gossip.members$,
      gossip.updates$,
      gossip.heartbeats$, // this node's own values have no update: they are compared at each heartbeat
    ).pipe(
      auditTime(collectMs, scheduler),
      map(() => differences.next('changes')),
      startWith(differences.next('all')),
      filter((message) => !isEmpty(message) || scheduler.now() - sentMs >= feedKeepAliveMs),
      tap(() => (sentMs = scheduler.now())),
    )
  })
}

const isEmpty = ({ kind, members, forgotten, events }: ClusterFeedMessage): boolean =>
  kind === 'changes' && members.length + forgotten.length + events.length === 0

/** Every node has `jsonEntries`, but the public type leaves it out. */
type Source<V extends object> = Gossip<V> & Pick<GossipInstance<V>, 'jsonEntries'>

/** Finds the changes since the last message to one subscriber. */
class Differences<V extends object> {
  /** Events since the last message. */
  readonly events: MembershipEvent[] = []
  /** The members of the last message, each as text. */
  readonly #sent = new Map<string, string>()

  constructor(
    private readonly gossip: Source<V>,
    private readonly keys: readonly string[] | undefined,
  ) {}

  next(kind: ClusterFeedMessage['kind']): ClusterFeedMessage {
    const { members } = this.gossip
    const changed = [...members.values()].flatMap((peer) => this.#changed(peer) ?? [])
    const forgotten = [...this.#sent.keys()].filter((name) => !members.has(name))
    for (const name of forgotten) this.#sent.delete(name)
    return { kind, members: changed, forgotten, events: this.events.splice(0) }
  }

  #changed({ name, address, generation, status, since, lastFailure }: Peer): MemberView | undefined {
    const entries = this.gossip.jsonEntries(name).filter(([key]) => this.keys?.includes(key) !== false)
    const values = Object.fromEntries(entries)
    // `since` is left out: it is computed from two clocks and varies by a millisecond.
    const text = JSON.stringify([address, generation, status, lastFailure?.at, values])
    if (this.#sent.get(name) === text) return undefined
    this.#sent.set(name, text)
    return { name, address: formatAddress(address), status, since, lastFailure, values }
  }
}
