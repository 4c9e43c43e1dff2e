import type { WholeListDigest, Message } from '../../src/core/protocol/message.js'
import { HeartbeatIncrements } from '../../src/core/anti-entropy/positional/heartbeat-increments.js'
import { restoreHeartbeats, truncateHeartbeats } from '../../src/core/anti-entropy/positional/truncated-heartbeats.js'
import { codec, decoded, knownHeartbeat, LabNode } from './lab.js'
import { Numbers } from './numbers.js'

/** One step of an exchange, with its two lower bounds: only the JSON, and only the arithmetic. */
export interface Scene {
  readonly name: string
  /** How many peers the digest holds. */
  readonly told: number
  readonly bytes: number
  readonly run: (turn: number) => unknown
  readonly json: (turn: number) => unknown
  readonly numbers: (turn: number) => unknown
}

/** The number of messages that are prepared for each step. */
export const turns = 32

/** How far the responder is ahead for half of the peers. It is within the range of truncated heartbeats. */
const lead = 30

/** The three steps of an exchange between two nodes. Each node has newer heartbeats for half of the peers. */
export const scenesAt = (peers: number): readonly Scene[] => {
  const initiator = new LabNode(0, peers)
  const begun = Array.from({ length: turns }, () => initiator.round())
  const told = columnsOf(begun[0]!).truncatedHeartbeats.length
  const digests = begun.map((digest, turn) => codec.encode(withNewer(digest, 1 + turn)))
  const answerer = new LabNode(1, peers)
  answerer.hear((index) => knownHeartbeat + (index % 2 === 0 ? 0 : lead))
  const answer = answerer.take(decoded(digests[0]!))
  answering(begun[0]!, answerer.take(decoded(digests[0]!)), 0) // still readable when asked again
  const replies = begun.map((digest, turn) => codec.encode(answering(digest, answer, turn)))
  const parsedDigest: unknown = JSON.parse(digests[0]!)
  const parsedReply: unknown = JSON.parse(replies[0]!)
  const asking = new Numbers(told, () => knownHeartbeat)
  const asked = new Numbers(told, (place) => knownHeartbeat + (place % 2 === 0 ? lead : 0))
  const said = begun.map((_, turn) => new Numbers(told, (i) => knownHeartbeat + (i % 2 === 0 ? 0 : 1 + turn)).digest())
  const newer = Numbers.leads(told, (place) => (place % 2 === 0 ? 1 : 0))

  return [
    {
      name: 'digest',
      told,
      bytes: Buffer.byteLength(digests[0]!),
      run: () => codec.encode(initiator.round()),
      json: () => JSON.stringify(parsedDigest),
      numbers: () => asking.digest(),
    },
    {
      name: 'reconcile',
      told,
      bytes: Buffer.byteLength(digests[0]!) + Buffer.byteLength(replies[0]!),
      run: (turn) => codec.encode(answerer.take(decoded(digests[turn]!))!),
      json: (turn): unknown => [JSON.parse(digests[turn]!), JSON.stringify(parsedReply)],
      numbers: (turn) => asked.answer(said[turn]!, turn),
    },
    {
      name: 'apply',
      told,
      bytes: Buffer.byteLength(replies[0]!),
      run: (turn) => initiator.take(decoded(replies[turn]!)),
      json: (turn) => JSON.parse(replies[turn]!) as unknown,
      numbers: (turn) => asking.apply(newer, turn),
    },
  ]
}

const columnsOf = (digest: Message): WholeListDigest => {
  if (digest.type !== 'digest' || digest.positional === undefined) throw new Error('not a positional digest')
  const { positional } = digest
  if (positional.sections !== undefined) throw new Error('not a digest of the whole member list')
  return positional
}

const heartbeatsOf = (columns: WholeListDigest): readonly number[] => {
  const known = Array.from({ length: columns.truncatedHeartbeats.length }, () => knownHeartbeat)
  const heartbeats = restoreHeartbeats(columns, known)
  if (heartbeats === undefined) throw new Error('not heartbeats near the known one')
  return heartbeats
}

/** The same digest with a newer heartbeat for every second peer. */
const withNewer = (digest: Message, by: number): Message => {
  const columns = columnsOf(digest)
  const heartbeats = heartbeatsOf(columns).map((said, i) => (i % 2 === 0 ? said + by : said))
  return {
    ...digest,
    positional: { ...columns, ...truncateHeartbeats(heartbeats, columns.upperDigits !== undefined) },
  } as Message
}

/**
 * Adapts a reply to another digest and raises its heartbeats, so that the initiator always learns something. The
 * initiator's own heartbeat stays unchanged.
 */
const answering = (digest: Message, answer: Message | undefined, by: number): Message => {
  const ahead = answer?.type === 'reply' ? answer.positional : undefined
  if (answer === undefined || !ahead || digest.type !== 'digest')
    throw new Error('not an answer to a positional digest')
  const newer = new HeartbeatIncrements(Infinity, ahead.upperDigits !== undefined)
  for (const [i, said] of heartbeatsOf(columnsOf(digest)).entries())
    if (i % 2 === 1 && said === knownHeartbeat) newer.set(i, lead + by)
  return { ...answer, exchange: digest.exchange, positional: { ...ahead, ...newer.texts } } as Message
}
