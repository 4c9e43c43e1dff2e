import type { Address } from '../../../../src/lib/pure/address.js'
import type { Json } from '../../../../src/lib/pure/json.js'
import type { Delta, DeltaEntry, DigestRow } from '../../../../src/gossip/core/state/messages/message.js'
import { ExpiryDeadlines } from '../../../../src/gossip/core/state/maps/deadlines.js'
import { ExpiryHolds } from '../../../../src/gossip/core/state/maps/expiry-holds.js'
import { MutableReplica } from '../../../../src/gossip/core/state/peers/replica.js'
import { jsonSizes } from '../../../../src/gossip/network/wire/peer-state.js'
import { at, generationAt, testSettings } from './settings.js'

export const addressOf = (name: string): Address => ({ host: name, port: 1 })

export const set = (version: number, key: string, value: Json = version, remainingMs = Infinity): DeltaEntry => ({
  key,
  version,
  kind: 'set',
  value,
  remainingMs,
  bytes: jsonSizes.entry(key, value),
})

const tombstone =
  (kind: 'deleted' | 'expired') =>
  (version: number, key: string): DeltaEntry => ({
    key,
    version,
    kind,
    value: null,
    remainingMs: 0,
    bytes: jsonSizes.entry(key, null),
  })

export const deleted = tombstone('deleted')
export const expired = tombstone('expired')

/** Builds a delta. By default, it's for the first generation of peer `p` and isn't truncated. */
export const delta = (parts: Partial<Delta> = {}): Delta => {
  const entries = parts.entries ?? []
  const fromVersion = parts.fromVersion ?? 0
  const toVersion = parts.toVersion ?? Math.max(fromVersion, entries.at(-1)?.version ?? 0, parts.senderMaxVersion ?? 0)
  const name = parts.name ?? 'p'
  return {
    name,
    address: addressOf(name),
    generation: generationAt(0),
    heartbeat: 1,
    status: 'alive',
    ageMs: 0,
    fromVersion,
    gcVersion: 0,
    toVersion,
    senderMaxVersion: toVersion,
    entries,
    ...parts,
  }
}

export const row = (parts: Partial<DigestRow> = {}): DigestRow => ({
  name: 'p',
  generation: generationAt(0),
  heartbeat: 1,
  maxVersion: 0,
  gcVersion: 0,
  status: 'alive',
  ageMs: 0,
  ...parts,
})

/** Creates a replica and applies the deltas to it at time 0. */
export const replicaOf = (...deltas: readonly Delta[]): MutableReplica => {
  const environment = { settings: testSettings, sizes: jsonSizes, now: at(0) }
  const replica = new MutableReplica(
    deltas[0] ?? delta(),
    environment,
    new ExpiryDeadlines(),
    new ExpiryHolds(environment),
  )
  for (const each of deltas) replica.apply(each, Infinity, 0)
  return replica
}

/** Returns the values by key, excluding tombstones. */
export const liveMap = (entries: Iterable<{ key: string; kind: string; value: Json }>): Record<string, Json> =>
  Object.fromEntries([...entries].filter(({ kind }) => kind === 'set').map(({ key, value }) => [key, value]))
