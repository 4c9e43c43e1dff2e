import type { Failure, Gossip, Peer, PhiSample, Update } from 'grapevine-rx'
import { merge, type Observable, map } from 'rxjs'
import type { Marble, PhiLine } from '../run/frame.js'

export type Values = { readonly counter: number }

type Peers = ReadonlyMap<string, Peer>

/** A value emitted by one of a node's streams. */
export type Emission =
  | { readonly stream: 'updates$'; readonly value: Update<Values> }
  | { readonly stream: 'peers$'; readonly value: Peers }
  | { readonly stream: 'failures$'; readonly value: Failure }
  | { readonly stream: 'phi$'; readonly value: PhiSample }

/** A node's emissions in order, across all its restarts. */
export type Recording = readonly (Emission & { readonly atMs: number })[]

export const emissionsOf$ = (gossip: Gossip<Values>): Observable<Emission> =>
  merge(
    gossip.updates$.pipe(map((value): Emission => ({ stream: 'updates$', value }))),
    gossip.peers$.pipe(map((value): Emission => ({ stream: 'peers$', value }))),
    gossip.failures$.pipe(map((value): Emission => ({ stream: 'failures$', value }))),
    gossip.phi$.pipe(map((value): Emission => ({ stream: 'phi$', value }))),
  )

export const statusOf = (peer: Peer): string => (peer.isDraining ? 'draining' : peer.status)

export const updateMarbles = (recording: Recording): Marble[] =>
  recording
    .filter((emission) => emission.stream === 'updates$')
    .map(({ atMs, value: { peer, key, value } }) => ({
      atMs,
      label: value === undefined ? '–' : `${value}`,
      text: value === undefined ? `${peer}'s ${key} was removed` : `${peer} set ${key} to ${value}`,
      tone: value === undefined ? 'plain' : 'value',
    }))

export const failureMarbles = (recording: Recording): Marble[] =>
  recording
    .filter((emission) => emission.stream === 'failures$')
    .map(({ atMs, value: { peer } }) => ({
      atMs,
      label: peer.charAt(0),
      text: `${peer} has failed`,
      tone: 'bad',
    }))

/**
 * Returns a marble for each `peers$` emission, labeled with the number of live peers and captioned with what changed.
 */
export const peerMarbles = (recording: Recording): Marble[] =>
  recording
    .filter((emission) => emission.stream === 'peers$')
    .map(({ atMs, value: peers }, index, all) => {
      const before = all[index - 1]?.value
      const isChanged = (peer: Peer): boolean => {
        const earlier = before?.get(peer.name)
        return earlier === undefined || statusOf(earlier) !== statusOf(peer)
      }
      const changed = [...peers.values()].filter(isChanged)
      const liveCount = [...peers.values()].filter(({ status }) => status === 'alive').length
      const changes = changed.map((peer) => `${peer.name}: ${statusOf(peer)}`)
      return { atMs, label: `${liveCount}`, text: changes.join(', ') || `${liveCount} alive`, tone: toneOf(changed) }
    })

const toneOf = (changed: readonly Peer[]): Marble['tone'] => {
  if (changed.some(({ status }) => status === 'failed')) return 'bad'
  return changed.some((peer) => statusOf(peer) === 'alive') ? 'good' : 'plain'
}

export const phiLines = (recording: Recording, peers: readonly string[]): PhiLine[] => {
  const emissions = recording.filter((emission) => emission.stream === 'phi$')
  return peers.map((peer) => ({
    peer,
    samples: emissions.flatMap(({ atMs, value }) => {
      const phi = value.get(peer)
      return phi === undefined ? [] : { atMs, phi }
    }),
  }))
}
