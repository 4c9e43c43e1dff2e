import { distinctUntilChanged, type Observable, skipWhile } from 'rxjs'
import type { GossipNode } from '../core/node.js'
import type { PeerName } from '../core/protocol/message.js'
import { isDraining, rolesOf } from '../core/state/member-entries.js'
import type { PeerState } from '../core/state/peer-state.js'
import { ValueError } from '../lib/errors.js'
import { highestScoring, rankedByScore } from '../lib/rendezvous.js'
import { show } from '../lib/show.js'
import { currentState } from '../runtime/in-order.js'
import type { OwnerOptions } from './types.js'

/** The role of a member that runs no application code. It owns a key only if the caller asks for this role. */
export const toolRole = 'tool'

/** What ownership needs to know about this node. */
export interface OwnershipSource {
  /** The state machine, from the moment at which the node has joined until it stops. */
  readonly joinedNode: GossipNode | undefined
  /** Whether this node is a candidate itself. */
  readonly takesWork: boolean
}

/** Decides which members are responsible for a key. `Gossip.owner` documents the rules. */
export class Ownership {
  /** @param changes$ Emits whenever the candidates may have changed. */
  constructor(
    private readonly source: OwnershipSource,
    private readonly changes$: Observable<unknown>,
  ) {}

  owner(key: string, options?: OwnerOptions): PeerName | undefined {
    return highestScoring(key, this.#candidates(checkedRole(key, options)))
  }

  owners(key: string, options?: OwnerOptions): readonly PeerName[] {
    return rankedByScore(key, this.#candidates(checkedRole(key, options)))
  }

  owner$(key: string, options?: OwnerOptions): Observable<PeerName | undefined> {
    const role = checkedRole(key, options)
    return this.changes$.pipe(
      currentState(() => highestScoring(key, this.#candidates(role))),
      skipWhile((owner) => owner === undefined),
      distinctUntilChanged(),
    )
  }

  #candidates(role: string | undefined): readonly PeerName[] {
    const { joinedNode: node, takesWork } = this.source
    if (node === undefined) return []
    const members: PeerState[] = [...node.peers.live].filter((peer) => peer.announced && !isDraining(peer))
    if (takesWork) members.push(node.own)
    return members.filter((member) => serves(member, role)).map(({ name }) => name)
  }
}

const serves = (member: PeerState, role: string | undefined): boolean =>
  role === undefined ? !rolesOf(member).includes(toolRole) : rolesOf(member).includes(role)

/** Returns the role. Throws for arguments that only JavaScript lets through, because they would silently give another owner. */
const checkedRole = (key: unknown, options: unknown = {}): string | undefined => {
  if (typeof key !== 'string') throw new ValueError(`the key of an owner must be a string, not ${show(key)}`)
  if (typeof options === 'object' && options !== null) {
    const { role, ...others } = options as { readonly role?: unknown }
    if ((role === undefined || typeof role === 'string') && Object.keys(others).length === 0) return role
  }
  throw new ValueError(`the options of an owner must be like { role: 'worker' }, not ${show(options)}`)
}
