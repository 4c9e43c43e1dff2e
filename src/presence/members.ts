import type { ValueCodec } from '../api/options/value-codec.js'
import { jsonEqual } from '../core/lib/json.js'
import type { Json, Namespace, PeerName } from '../index.js'
import { reasonOf, show } from '../lib/show.js'
import type { Topics } from './topics.js'
import type { PresenceEntry } from './types.js'

/**
 * The key of an entry in the namespace. Its value is the metadata.
 *
 * Topic and id may contain any character, so the length of the topic separates them. The serial number has a fixed width, so that
 * the entries of one node sort by age, and so that the limit for topic and id is constant.
 *
 * @example keyOf(71, 'room:1', 'ada') // '00000001z6:room:1ada'
 */
export const keyOf = (serial: number, topic: string, id: string): string =>
  `${serial.toString(36).padStart(9, '0')}${topic.length}:${topic}${id}`

const parseKey = (key: string): { readonly serial: string; readonly topic: string; readonly id: string } => {
  const [head, serial, topicLength] = /^([\da-z]{9})(0|[1-9]\d*):/.exec(key) ?? []
  const topicEnd = (head?.length ?? 0) + Number(topicLength)
  if (head === undefined || serial === undefined || topicEnd > key.length) throw new Error('its key is malformed')
  return { serial, topic: key.slice(head.length, topicEnd), id: key.slice(topicEnd) }
}

interface Member<M> {
  /** By key. `json` is the metadata before the schema decodes it. */
  readonly entries: Map<string, { readonly entry: PresenceEntry<M>; readonly json: Json }>
  hasReportedInvalidEntry: boolean
}

/** Turns the keys of this node and of the live peers into the entries of the topics. */
export class Members<M> {
  readonly #live = new Map<PeerName, Member<M>>()

  constructor(
    private readonly topics: Topics<M>,
    private readonly codec: ValueCodec,
    private readonly keys: Pick<Namespace, 'report' | 'scheduler'>,
  ) {}

  /** Lists a member with these values. They replace those of its earlier generation. */
  add(peer: PeerName, values: Iterable<readonly [string, Json]>): void {
    // A new generation uses the same refs again, perhaps in other topics. So all old entries leave before a new one joins.
    this.remove(peer)
    this.#live.set(peer, { entries: new Map(), hasReportedInvalidEntry: false })
    for (const [key, json] of values) this.#write(peer, key, json)
    this.topics.emit()
  }

  remove(peer: PeerName): void {
    for (const { entry } of this.#live.get(peer)?.entries.values() ?? []) this.topics.remove(entry)
    this.#live.delete(peer)
    this.topics.emit()
  }

  /** A key has a new value, or none. Ignored unless the member is listed: gossip also brings the last writes of a failed peer. */
  update(peer: PeerName, key: string, json: Json | undefined): void {
    this.#write(peer, key, json)
    this.topics.emit()
  }

  #write(peer: PeerName, key: string, json: Json | undefined): void {
    const member = this.#live.get(peer)
    if (member === undefined) return
    const before = member.entries.get(key)
    if (json !== undefined) {
      if (before !== undefined && jsonEqual(before.json, json)) return
      const entry = this.#decode(member, peer, key, json)
      if (entry !== undefined) {
        member.entries.set(key, { entry, json })
        return this.topics.put(entry)
      }
    }
    member.entries.delete(key)
    if (before !== undefined) this.topics.remove(before.entry)
  }

  #decode(member: Member<M>, peer: PeerName, key: string, json: Json): PresenceEntry<M> | undefined {
    try {
      const { serial, topic, id } = parseKey(key)
      return { topic, id, ref: `${peer}/${serial}`, peer, meta: this.codec.decode(json) as M }
    } catch (cause) {
      if (member.hasReportedInvalidEntry) return undefined
      member.hasReportedInvalidEntry = true
      const message =
        `${peer} tracks the invalid presence entry ${show(key)} (${reasonOf(cause)}): this node hides all such entries; ` +
        'use compatible schemas on all nodes'
      // Not at once: a subscriber of the diagnostic would see the topics in the middle of a change.
      this.keys.scheduler.schedule(() => this.keys.report({ kind: 'value-refused', message, peer }))
      return undefined
    }
  }
}
