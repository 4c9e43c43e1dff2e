import type { PeerName } from '../core/state/messages/message.js'

/** Messages in one direction, and their length as they travel: encrypted if there are keys, without the framing of the transport. */
export interface MessageCount {
  readonly messages: number
  readonly bytes: number
}

/** `OK`, or the `code` of a `RequestError`. */
export type RequestResult = 'OK' | 'GONE' | 'HANDLER_FAILED' | 'INVALID' | 'NO_HANDLER' | 'OVERFLOW' | 'TIMEOUT'

/** The messages that a node has sent and received since it was created. */
export interface Traffic {
  readonly sent: MessageCount
  /** Includes messages that the node refused. */
  readonly received: MessageCount
  /**
   * The requests and streams of the application that have ended on this node, by result. Those of the NestJS transport count, too. One
   * that its caller cancels before the first response does not count.
   */
  readonly requests: Readonly<Record<RequestResult, number>>
  /** The live peers that this node cannot dial now, so that its messages reach them through a relay or over their own connections. */
  readonly relayedPeers: readonly PeerName[]
}

type Direction = 'sent' | 'received'

/** Counts frames in sessions and channels, so that it works with every transport. */
export class TrafficCounter {
  readonly requests = { OK: 0, GONE: 0, HANDLER_FAILED: 0, INVALID: 0, NO_HANDLER: 0, OVERFLOW: 0, TIMEOUT: 0 }
  readonly #sent = { messages: 0, bytes: 0 }
  readonly #received = { messages: 0, bytes: 0 }

  get traffic(): Omit<Traffic, 'relayedPeers'> {
    return { sent: { ...this.#sent }, received: { ...this.#received }, requests: { ...this.requests } }
  }

  count(direction: Direction, bytes: number): void {
    const counter = direction === 'sent' ? this.#sent : this.#received
    counter.messages += 1
    counter.bytes += bytes
  }
}
