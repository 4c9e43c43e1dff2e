import * as t from 'io-ts'
import type { PeerName } from '../../core/state/messages/message.js'
import type { Stats } from '../../core/stats.js'
import type { ChannelOptions } from '../../network/channels/channel.js'

/**
 * Message and byte counts in one direction. Bytes are measured after encryption with `encryptionKeys`, and exclude
 * transport framing.
 *
 * @experimental
 */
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
  /** Includes messages that the node rejected. */
  readonly received: MessageCount
  /**
   * The application's finished requests and streams on this node, counted by result. Includes requests made through the
   * NestJS transport. Excludes requests that the caller canceled before the first response.
   */
  readonly requests: Readonly<Record<RequestResult, number>>
  /**
   * Live peers that this node currently can't connect to. Messages reach them through a relay or over a connection that
   * they opened.
   */
  readonly relayedPeers: readonly PeerName[]
}

/** Counts frames at the session and channel level, so it works with any transport. */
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

/** A node's local statistics. Counts are totals since it started, and `atMs` is on its monotonic clock. */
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

/**
 * Replies to a channel's first frame with the node's statistics as JSON. `top` fetches them on demand, so they don't
 * have to be gossiped.
 */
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
