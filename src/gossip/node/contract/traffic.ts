import * as t from 'io-ts'
import type { PeerName } from '../../core/state/messages/message.js'
import type { Stats } from '../../core/stats.js'
import type { ChannelOptions } from '../../network/channels/channel.js'

/** Messages in one direction, and their length as they travel: encrypted if there are keys, without the framing of the transport. @experimental */
export interface MessageCount {
  readonly messages: number
  readonly bytes: number
}

/** The `code` of a `RequestError`. */
export type RequestErrorCode =
  'INVALID_INPUT' | 'NO_HANDLER' | 'HANDLER_FAILED' | 'OVERLOADED' | 'UNAVAILABLE' | 'INCOMPATIBLE' | 'TIMEOUT'

/** `OK`, or the `code` of a `RequestError`. @experimental */
export type RequestResult = 'OK' | RequestErrorCode

/** The messages that a node has sent and received since it was created. @experimental */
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

/** Counts frames in sessions and channels, so that it works with every transport. */
export class TrafficCounter {
  readonly requests = {
    OK: 0,
    UNAVAILABLE: 0,
    HANDLER_FAILED: 0,
    INCOMPATIBLE: 0,
    INVALID_INPUT: 0,
    NO_HANDLER: 0,
    OVERLOADED: 0,
    TIMEOUT: 0,
  }
  readonly sent = { messages: 0, bytes: 0 }
  readonly received = { messages: 0, bytes: 0 }

  readonly count = (direction: 'sent' | 'received', bytes: number): void => {
    this[direction].messages += 1
    this[direction].bytes += bytes
  }
}

/** The figures that only a node itself knows. The counts are totals since its start, and `atMs` is on its monotonic clock. */
export const NodeFigures = t.type({
  atMs: t.number,
  lagMs: t.number,
  messages: t.number,
  requests: t.number,
  errors: t.number,
  relayedPeers: t.number,
})
export type NodeFigures = t.TypeOf<typeof NodeFigures>

export const figuresService = 'figures'

/** Answers the first frame of a channel with the figures as JSON. `top` asks for them, so that they need not be gossiped. */
export const serveFigures = (gossip: { traffic: Traffic; stats: Stats }, nowMs: () => number): ChannelOptions => ({
  service: figuresService,
  maxFrameBytes: 1,
  accept: (channel) => {
    const received = (): void => {
      const { sent, received, requests, relayedPeers } = gossip.traffic
      const allRequests = Object.values(requests).reduce((sum, count) => sum + count)
      const figures: NodeFigures = {
        atMs: nowMs(),
        lagMs: gossip.stats.replicationLagMs,
        messages: sent.messages + received.messages,
        requests: allRequests,
        errors: allRequests - requests.OK,
        relayedPeers: relayedPeers.length,
      }
      channel.write(Buffer.from(JSON.stringify(figures)))
      channel.end()
    }
    return { received, drained: () => undefined, closed: () => undefined }
  },
})
