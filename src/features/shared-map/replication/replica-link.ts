import { map, type MonoTypeOperatorFunction, pipe, timeInterval } from 'rxjs'
import { uptimeMsOf } from '../../../lib/pure/clock.js'
import type { PeerName } from '../../../gossip/index.js'
import { clockToleranceMs } from '../../common/cluster-clock.js'
import { createFeatureMessages, type RequestOptions, type TypedMessages } from '../../messages/for-features.js'
import type { MapStoreContext } from '../persistence/store-sync.js'
import { entriesCodecOf } from '../table/entries.js'
import { horizonAt } from '../table/entry-sums.js'
import type { IncomingEntries } from './incoming-entries.js'
import type { RemoteReplica } from './replica-set.js'
import { type MapRequests, requestSchemaOf, type Responder } from './requests.js'

/**
 * Requests that carry entries get a long timeout, because retrying a slow transfer would only add load to a busy link.
 * They still fail much sooner if the peer goes away or stops acknowledging.
 */
export const transferOptions: RequestOptions = { timeoutMs: 300_000 }

/** Owns the messages between replicas, and the fields that they share: the replica's ID, clock and store. */
export class ReplicaLink {
  readonly messages: TypedMessages<MapRequests>

  constructor(
    private readonly context: MapStoreContext,
    private readonly incoming: IncomingEntries,
  ) {
    const { gossip, name, clockSteps } = context
    const schema = requestSchemaOf(entriesCodecOf(clockSteps.wallMs, clockSteps))
    this.messages = createFeatureMessages(gossip, { namespace: `map:${name}`, schema })
  }

  withStoreId<M extends object>(message: M): M & Pick<Responder, 'storeId'> {
    const { storeId } = this.context.storeGuard
    return storeId === undefined ? message : { ...message, storeId }
  }

  checkStore(peer: PeerName, storeId: string | undefined): void {
    const { storeGuard } = this.context
    storeGuard.observe(peer, storeId)
    if (!storeGuard.matches(storeId)) throw new Error(`${peer} uses another store`)
  }

  response<R>(content: R): R & Responder {
    const { id, namespace } = this.context
    return this.withStoreId({ id, wallMs: Math.floor(namespace.clock().wallMs), ...content })
  }

  /** Records the responder's clock offset and merges its entries. */
  taking<R extends MapRequests['confirm']['response']>(replica: RemoteReplica): MonoTypeOperatorFunction<R> {
    const { clock, scheduler } = this.context.namespace
    return pipe(
      timeInterval(scheduler),
      map(({ value: response, interval: roundTripMs }) => {
        checkId(replica, response.id)
        this.checkStore(replica.name, response.storeId)
        const now = clock()
        // A response's timestamp can be up to one round trip old, which makes the peer's clock look slow. If the round
        // trip explains the difference, assume that our clocks agree.
        const behindMs = now.wallMs - response.wallMs
        const isOnlyOld = behindMs > clockToleranceMs && behindMs <= roundTripMs + clockToleranceMs
        replica.clockOffsetMs = (isOnlyOld ? now.wallMs : response.wallMs) - uptimeMsOf(now)
        // The responder's clock may have jumped since we chose the horizon.
        this.context.table.marks.exempt(horizonAt(response.wallMs))
        this.incoming.merge(response.entries ?? [], replica.name, roundTripMs)
        return response
      }),
    )
  }
}

/** Throws if the response came from a restarted process, which has lost whatever we sent it earlier. */
export const checkId = (replica: RemoteReplica, id: number): void => {
  if (id !== replica.id) throw new Error(`${replica.name} has restarted`)
}
