import type { Observable } from 'rxjs'
import { BoundedMap } from '../core/lib/bounded-map.js'
import type { GossipNode } from '../core/node.js'
import type { PeerName } from '../core/state/messages/message.js'
import { isReady, type PeerState, rolesOf } from '../core/state/maps/peer-state.js'
import { ValueError } from '../lib/errors.js'
import { show } from '../lib/show.js'

/** The role of a member that runs no application code. It owns a key only if the caller asks for this role. */
export const toolRole = 'tool'

/** The members that may own keys. `Gossip.owner` documents the rules. An application may ask with each request, so the lists are kept. */
export class Candidates {
  readonly #byRole = new BoundedMap<string | undefined, { peers: readonly PeerName[]; all: readonly PeerName[] }>(64)

  /** @param changes$ Emits when the peers have changed, before the application hears of it. */
  constructor(changes$: Observable<unknown>) {
    const clear = (): void => this.#byRole.clear()
    changes$.subscribe({ next: clear, error: clear })
  }

  /** @param takesWork Whether this node is a candidate itself. */
  of(node: GossipNode, takesWork: boolean, role: string | undefined): readonly PeerName[] {
    let lists = this.#byRole.get(role)
    if (lists === undefined) {
      const serving = node.peers.live.filter((peer) => peer.announced && isReady(peer) && serves(peer, role))
      const peers = serving.map(({ name }) => name)
      lists = { peers, all: serves(node.own, role) ? [...peers, node.name] : peers }
      this.#byRole.set(role, lists)
    }
    return takesWork ? lists.all : lists.peers
  }
}

const serves = (member: PeerState, role: string | undefined): boolean =>
  role === undefined ? !rolesOf(member).includes(toolRole) : rolesOf(member).includes(role)

/** Returns the role. Throws for arguments that only JavaScript lets through, because they would silently give another owner. */
export const checkedRole = (key: unknown, options: unknown = {}): string | undefined => {
  if (typeof key !== 'string') throw new ValueError(`the key of an owner must be a string, not ${show(key)}`)
  if (typeof options === 'object' && options !== null) {
    const { role, ...others } = options as { readonly role?: unknown }
    if ((role === undefined || typeof role === 'string') && Object.keys(others).length === 0) return role
  }
  throw new ValueError(`the options of an owner must be like { role: 'worker' }, not ${show(options)}`)
}
