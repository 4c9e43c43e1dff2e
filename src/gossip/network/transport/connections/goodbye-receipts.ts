import { type Address, formatAddress } from '../../../../lib/pure/address.js'
import type { Message } from '../../../core/state/messages/message.js'

/**
 * What became of a goodbye on one connection:
 *
 * - `read`: the peer closed the connection in order, which it does once it has read everything.
 * - `exited`: the connection was refused or reset.
 * - `unanswered`: neither has happened.
 */
export type Receipt = 'read' | 'exited' | 'unanswered'

/** Whether a message announces that its own sender has left. */
export const isGoodbye = (message: Message): boolean =>
  message.type === 'rumor' && message.deltas[0]?.status === 'left' && message.deltas[0].name === message.sender.name

/**
 * Tells whether peers have read our goodbye. A closing transport waits for each peer to close its end anyway, so this
 * costs no extra round trip.
 */
export class GoodbyeReceipts {
  readonly #connections = new Set<{ readonly address: string; readonly receipt: Receipt }>()

  /** Follows a connection that carries the goodbye. */
  follow(connection: { readonly address: string; readonly receipt: Receipt }): void {
    this.#connections.add(connection)
  }

  /** Whether none of these peers has read the goodbye, although one of them may still be running. */
  isUnread(peers: readonly Address[]): boolean {
    const addresses = peers.map(formatAddress)
    const receipts = [...this.#connections].flatMap(({ address, receipt }) =>
      addresses.includes(address) ? receipt : [],
    )
    return receipts.includes('unanswered') && !receipts.includes('read')
  }
}

/** Maps the address object returned by the TCP transport's `listen` to its receipts, like `boundPorts`. */
export const goodbyeReceipts = new WeakMap<Address, GoodbyeReceipts>()
