// Compiled by `npm run typecheck`, never run.
import { Gossiper, type PeerState } from '../../../src/integrations/gossiper/index.js'
import type { Gossip, Json } from '../../../src/gossip/index.js'
import type { Equal, Expect } from './expect.js'

const gossiper = new Gossiper({ port: 9000, seeds: ['127.0.0.1:9001'], legacy: true })

gossiper.on('update', (peer, key, value, expiresAt) => {
  const told: [string, string, Json, number | undefined] = [peer, key, value, expiresAt]
  return told
})
gossiper.on('new_peer', (peer: PeerState) => peer.port)
gossiper.start((error, self) => [error?.message, self?.peer_name])
// @ts-expect-error -- `port` is required
export const nowhere = new Gossiper({ seeds: [] })

export type Members = [
  Expect<Equal<typeof gossiper.gossip, Gossip<Record<string, Json>>>>,
  Expect<Equal<ReturnType<typeof gossiper.peerValue>, Json | undefined>>,
]
