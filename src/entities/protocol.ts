/** What the nodes that hold one type of entities ask each other. docs/internals/how-an-entity-moves.md explains the steps. */
import { copyJson } from '../core/lib/json.js'
import type { PeerName } from '../index.js'
import { fnv, mixed } from '../lib/hash.js'
import type { RemoteError } from '../messages/index.js'
import type { EntityError } from './entity-error.js'

/** Entities move in groups, because one takeover for each would take too long. */
export const shardCount = 64
export const shardOf = (id: string): number => mixed(fnv(id)) % shardCount

/** A random id, a space and a name. A restart under the same name is a new process, which holds nothing. */
export type Process = string
export const nameOf = (process: Process): PeerName => process.slice(process.indexOf(' ') + 1)

/** Each takeover of a shard begins a higher epoch. The version counts the changes of the shard through all epochs. */
export type Position = readonly [epoch: number, version: number]

/** All that describes a copy of a shard, besides its rows. */
export interface Head {
  readonly epoch: number
  version: number
  /** The owner, and the backup if there is one. */
  readonly holders: readonly Process[]
  /** The next takeover needs a majority of these. */
  voters: readonly Process[]
  /** The last change that this copy knows to be on both holders. */
  confirmed: Position
  /** Where the latest earlier epochs ended. */
  readonly lineage: readonly Position[]
}

/** The state of an entity, or the number and the results of a caller's last batch. Both are JSON texts, and `null` removes the row. */
export type Row = readonly [table: 'entities' | 'callers', key: string, version: number, text: string | null]

/** A node refuses each step of an epoch once it has promised a higher one. */
export interface Step {
  readonly shard: number
  readonly epoch: number
}

export interface Change extends Step {
  readonly version: number
  readonly rows: readonly Row[]
  readonly voters?: readonly Process[] | undefined
}

/** The commands of one caller for one shard. The caller repeats a batch until it has the results, and only then sends the next. */
export interface Batch {
  readonly shard: number
  readonly caller: Process
  readonly number: number
  readonly commands: readonly (readonly [id: string, text: string])[]
}

/** `null` means that the command was not applied, and belongs into the next batch. */
export type Result = { readonly reply?: unknown } | Refusal | null

export interface Refusal {
  readonly code: EntityError['code']
  readonly cause: RemoteError | string
}

/** A node's answer to a takeover. */
export interface Vote {
  readonly process: Process
  /** If this is not the epoch of the request, the node refuses it. */
  readonly promised: number
  /** The highest epoch that the node knows to have served commands. */
  readonly served: number
  readonly head?: Head | undefined
}

export interface Page {
  readonly rows: readonly Row[]
  readonly isLast: boolean
}

interface Call<Q, R = void> {
  readonly request: Q
  readonly response: R
}

export interface Protocol {
  /** The results of each batch as a JSON text, or `null` if the caller should ask again. */
  run: Call<readonly Batch[], readonly (string | null)[]>
  /** Whether the backup has applied each change. */
  append: Call<readonly Change[], readonly boolean[]>
  watch: Call<string, readonly [version: number, text: string] | Refusal>
  promise: Call<Step & { readonly served: number }, Vote>
  /** The rows of a copy from an offset on. */
  page: Call<Step & { readonly offset: number }, Page>
  install: Call<Step & { readonly head: Head; readonly base: Position }>
  /** Tells a node that the epoch serves, and what it is to the shard. Only a takeover, which has seen all copies, has one dropped. */
  settle: Call<Step & { readonly isVoter: boolean; readonly dropsCopy: boolean }>
  /** Asks the owner of a shard for a new takeover. */
  nudge: number
}

const maxTextLength = 1024 * 1024

/** The JSON text of a state, a command or a result. Throws if the value would change on its way, or is too large. */
export const textOf = (value: unknown): string => {
  const text = JSON.stringify(copyJson(value, 100))
  if (text.length * 3 <= maxTextLength || Buffer.byteLength(text) <= maxTextLength) return text
  throw new Error(`it has ${Buffer.byteLength(text)} bytes as JSON, and the limit is ${maxTextLength}`)
}
