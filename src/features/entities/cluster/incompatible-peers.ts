import { filter, type Observable, startWith } from 'rxjs'
import { type Format, liveUpdatesOf$, type Report } from '../../../gossip/for-features.js'
import type { Gossip, Namespace, PeerName } from '../../../gossip/index.js'
import { show } from '../../../lib/show.js'
import { endpointKey, messagesFormat, readEndpointRegistration } from '../../messages/for-features.js'
import { otherStoreReport } from '../../storage/for-features.js'
import { type RegistrationStatus, entitiesFormat } from './registration.js'
import { messagesNamespace } from './type-messages.js'

/**
 * Detects peers that host the same entity type with another format or store. Ignoring such a peer would let an entity
 * exist twice, or restart from its initial state.
 */
export class IncompatiblePeers {
  readonly #endpoints: Namespace

  constructor(
    gossip: Gossip,
    private readonly type: string,
  ) {
    this.#endpoints = gossip.namespace(`messages:${messagesNamespace}`)
  }

  /** Emits now, and when `diagnose` may return another result for the same registration. */
  get changed$(): Observable<unknown> {
    const isUnreadable = (json: unknown): boolean => readEndpointRegistration(json)?.isUnreadable === true
    return liveUpdatesOf$(this.#endpoints).pipe(
      filter(({ key, value, previous }) => key === endpointKey && (isUnreadable(value) || isUnreadable(previous))),
      startWith(undefined),
    )
  }

  /** Returns the reason why a peer is incompatible, or `undefined` if it is compatible. */
  diagnose(peer: PeerName, published: RegistrationStatus, ownStoreId: string): Report | undefined {
    if (published.kind === 'unreadable') return this.#otherFormat(peer, entitiesFormat, published.version)
    if (published.kind !== 'registration') return undefined
    // Such a peer cannot answer RPCs.
    const endpoint = readEndpointRegistration(this.#endpoints.value(peer, endpointKey))
    if (endpoint?.isUnreadable) return this.#otherFormat(peer, messagesFormat, endpoint.format)
    const { storeId } = published.registration
    if (storeId === ownStoreId) return undefined
    return otherStoreReport({ subject: `the entities ${show(this.type)}`, key: this.type }, peer)
  }

  #otherFormat(peer: PeerName, format: Format, version: unknown): Report {
    const consequence = `this process does not use the entities ${show(this.type)} beside it`
    return format.diagnose({ subject: peer, version, consequence, peer, key: this.type })
  }
}
