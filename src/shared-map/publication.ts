import * as t from 'io-ts'
import type { Json } from '../index.js'
import { fnv, mixed } from '../lib/hash.js'
import { compareEntries, type Entry, isEntry } from './entry.js'
import { type Marks, marksCodec, noMarks } from './marks.js'

/** The keys of a map in the namespace of a node. */
export const keys = {
  /** An `Entry`. The key of the map follows. */
  entryPrefix: '=',
  /** A `Summary`. */
  summary: 'summary',
  /** The `asked` of that peer's summary, once this node holds the entries that the summary covers. */
  ack: (peer: string): string => `ack/${peer}`,
}

/** What a node says about its copy of the map. */
export interface Summary {
  /**
   * The checksum of the entries that the node publishes. A summary may arrive before some of them, because a later write of a key
   * replaces an earlier one that is still on its way. So a summary counts only while its checksum fits.
   */
  readonly checksum: number
  readonly marks: Marks
  /** Whether the node holds entries that no live node publishes. */
  readonly hasOrphans: boolean
  /** A rising number that the peers acknowledge; 0 for none. */
  readonly asked: number
}

const summaryCodec = t.type({ checksum: t.number, marks: marksCodec, hasOrphans: t.boolean, asked: t.number })

/** The entries of a map that one node publishes, and its summary. */
export class Publication {
  readonly #entries = new Map<string, Entry>()
  #checksum = 0
  #unverified: Summary | undefined
  /** The latest summary whose checksum has fitted. */
  summary: Summary | undefined

  constructor(public isLive = true) {}

  get entries(): ReadonlyMap<string, Entry> {
    return this.#entries
  }

  get checksum(): number {
    return this.#checksum
  }

  get marks(): Marks {
    return this.summary?.marks ?? noMarks
  }

  has(key: string, entry: Entry): boolean {
    const published = this.#entries.get(key)
    return published !== undefined && compareEntries(published, entry) === 0
  }

  /** Records an entry, or that the node has withdrawn it. */
  put(key: string, entry: Entry | undefined): void {
    this.#checksum = (this.#checksum - hash(key, this.#entries.get(key)) + hash(key, entry)) >>> 0
    if (entry === undefined) this.#entries.delete(key)
    else this.#entries.set(key, entry)
  }

  /** Records a key of a peer's namespace. Returns the key of the map, if it is an entry. */
  record(fullKey: string, json: Json | undefined): string | undefined {
    const key = fullKey.startsWith(keys.entryPrefix) ? fullKey.slice(keys.entryPrefix.length) : undefined
    if (key !== undefined) this.put(key, isEntry(json) ? json : undefined)
    else if (fullKey === keys.summary && summaryCodec.is(json)) this.#unverified = json
    if (this.#unverified?.checksum === this.#checksum) this.summary = this.#unverified
    return key
  }
}

const hash = (key: string, entry: Entry | undefined): number =>
  entry === undefined ? 0 : mixed(fnv(`${entry.stamp}${key}`))
