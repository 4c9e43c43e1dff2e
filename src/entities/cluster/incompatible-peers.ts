import type { Observable } from 'rxjs'
import type { Report } from '../../api/diagnostic.js'
import type { Gossip, Namespace, PeerName } from '../../index.js'
import type { Format } from '../../lib/format.js'
import { show } from '../../lib/show.js'
import { endpointKey, messagesFormat, readEndpointRegistration } from '../../messages/delivery/registration.js'
import { type Announcement, entitiesFormat } from './registration.js'
import { messagesNamespace } from './type-messages.js'

/**
 * Recognizes the members that may hold entities of a type, and with which this process cannot share them. Taking such a member for
 * absent would let an entity exist twice, or begin again.
 */
export class IncompatiblePeers {
  readonly #listings: Namespace

  constructor(
    gossip: Gossip,
    private readonly type: string,
    private readonly hasStore: boolean,
  ) {
    this.#listings = gossip.namespace(`messages:${messagesNamespace}`)
  }

  /** Emits when `diagnose` may have another result for the same announcement. */
  get changed$(): Observable<unknown> {
    return this.#listings.values$(endpointKey)
  }

  /** Says why a member is an incompatible peer. `undefined` if it is none. */
  diagnose(peer: PeerName, announcement: Announcement): Report | undefined {
    if (announcement.kind === 'unreadable') return this.#otherFormat(peer, entitiesFormat, announcement.version)
    if (announcement.kind !== 'registration') return undefined
    // Its voters could not answer, so a failover would go on without them after its quorum timeout.
    const listing = readEndpointRegistration(this.#listings.value(peer, endpointKey))
    if (listing?.isUnreadable) return this.#otherFormat(peer, messagesFormat, listing.format)
    return announcement.registration.hasStore === this.hasStore ? undefined : this.#otherBackend(peer)
  }

  #otherFormat(peer: PeerName, format: Format, version: unknown): Report {
    const consequence = `this process does not use the entities ${show(this.type)} beside it`
    return format.diagnose({ subject: peer, version, consequence, peer, key: this.type })
  }

  /** A store does not get the entities of a backup, nor the reverse. */
  #otherBackend(peer: PeerName): Report {
    const message =
      `the entities ${show(this.type)}: this process has them ${this.hasStore ? 'with' : 'without'} a store, unlike ${peer}; ` +
      'a deploy cannot add or remove "store", so give the new entities another type name, or stop all old processes first'
    return { kind: 'entities-mixed', message, peer, key: this.type }
  }
}
