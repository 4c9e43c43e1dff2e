import type { Settings } from '../../../../src/gossip/core/state/settings.js'
import { parseOptions } from '../../../../src/gossip/node/options/parse.js'
import { makeGeneration } from '../../../../src/gossip/core/state/generation.js'
import { GossipNode } from '../../../../src/gossip/core/node.js'
import type { DeltaEntry, Delta, Message } from '../../../../src/gossip/core/state/messages/message.js'
import type { Effect } from '../../../../src/gossip/core/state/journal.js'
import type { Input } from '../../../../src/gossip/core/wiring/inputs.js'
import { jsonCodec } from '../../../../src/gossip/network/wire/codec.js'
import { jsonSizes } from '../../../../src/gossip/network/wire/peer-state.js'
import { seededRandom } from '../../../../src/lib/random.js'
import type { Step } from './index.js'

const parsed = parseOptions({ cluster: 'c' })
if (parsed._tag === 'Left') throw new Error(parsed.left)
export const settings: Settings = parsed.right.settings
export const codec = jsonCodec(settings.maxMessageBytes)

const atMs = (ms: number) => ({ monotonicMs: ms, wallMs: 1_700_000_000_000 + ms })

/** The default generation of the nodes and deltas in the checker tests. */
export const generation = makeGeneration(1_700_000_000_000, () => 0)

/** Creates a real node, so that checkers are tested against real node state. */
export const nodeNamed = (name: string): GossipNode => {
  const address = { host: name, port: 1 }
  const environment = { settings, random: seededRandom(1), sizes: jsonSizes }
  return new GossipNode(environment, { name, address, generation, seeds: [] }, atMs(0))
}

/** Feeds an input to the node and returns the resulting step. */
export const stepOf = (node: GossipNode, input: Input, ms = 0): Step => ({
  node,
  input,
  effects: node.step(input, atMs(ms)),
})

/** Returns a fake step with the given effects, without running the node. */
export const forged = (node: GossipNode, effects: readonly Effect[] = []): Step => ({
  node,
  input: { kind: 'wake' },
  effects,
})

export const entry = (version: number, key: string, value: string | null = `${key}${version}`): DeltaEntry => ({
  key,
  version,
  kind: value === null ? 'deleted' : 'set',
  value,
  remainingMs: value === null ? 0 : Infinity,
  bytes: 20,
})

/** Returns a delta for peer `b` that covers every version up to its last entry. */
export const delta = (entries: readonly DeltaEntry[], more: Partial<Delta> = {}): Delta => {
  const max = entries.at(-1)?.version ?? 0
  const life = { heartbeat: 1, status: 'alive', ageMs: 0 } as const
  const versions = { fromVersion: 0, gcVersion: 0, toVersion: max, senderMaxVersion: max }
  return { name: 'b', address: { host: 'b', port: 1 }, generation, ...life, ...versions, entries, ...more }
}

export const news = (...deltas: Delta[]): Input => ({
  kind: 'message',
  message: rumorMessage(...deltas),
  origin: { from: 'b', reply: () => undefined },
})

export const rumorMessage = (...deltas: Delta[]): Message => ({
  type: 'rumor',
  cluster: 'c',
  sender: { name: 'b', address: { host: 'b', port: 1 }, generation },
  deltas,
})

export const set = (key: string, value: string, expiresInMs = Infinity): Input => ({
  kind: 'command',
  command: { kind: 'set', key, value, expiresInMs },
})
