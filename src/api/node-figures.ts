import * as t from 'io-ts'
import type { ChannelOptions } from '../network/channels/channel.js'
import type { Gossip } from './types.js'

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
export const serveFigures = (gossip: Pick<Gossip, 'traffic' | 'stats'>, nowMs: () => number): ChannelOptions => ({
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
