/** Messages in one direction, and their length as they travel: encrypted if there are keys, without the framing of the transport. */
export interface MessageCount {
  readonly messages: number
  readonly bytes: number
}

/** The messages that a node has sent and received since it was created. */
export interface Traffic {
  readonly sent: MessageCount
  /** Includes messages that the node refused. */
  readonly received: MessageCount
  /** How many live peers this node cannot dial now, so that its messages reach them through a relay or over their own connections. */
  readonly relayedPeers: number
}

type Direction = 'sent' | 'received'

/** Counts frames in sessions and channels, so that it works with every transport. */
export class TrafficCounter {
  readonly #sent = { messages: 0, bytes: 0 }
  readonly #received = { messages: 0, bytes: 0 }

  get traffic(): Pick<Traffic, Direction> {
    return { sent: { ...this.#sent }, received: { ...this.#received } }
  }

  count(direction: Direction, bytes: number): void {
    const counter = direction === 'sent' ? this.#sent : this.#received
    counter.messages += 1
    counter.bytes += bytes
  }
}
