/** What the processes of one type of entities ask each other. docs/internals/how-an-entity-moves.md explains the steps. */
import { copyJson } from '../core/lib/json.js'
import type { PeerName } from '../index.js'
import { fnv, mixed } from '../lib/hash.js'
import type { RemoteError } from '../messages/index.js'
import type { EntityError } from './types.js'

/** Entities move in groups, because one takeover for each would take too long. */
export const shardCount = 64
export const shardOf = (id: string): number => mixed(fnv(id)) % shardCount

/** A random id, a space and a name. A restart under the same name is a new process, which holds nothing. */
export type Process = string
export const nameOf = (process: Process): PeerName => process.slice(process.indexOf(' ') + 1)

/** The voters of a shard: its owner, its backup, and a witness without a copy. A small cluster lacks the last ones. */
export type Team = readonly Process[]
export const holdersIn = (team: Team): Team => team.slice(0, 2)
export const isSameTeam = (a: Team, b: Team): boolean => a.join() === b.join()

/** Each takeover of a shard begins a higher epoch. A process refuses each step of an epoch once it has promised a higher one. */
export interface Step {
  readonly shard: number
  readonly epoch: number
}

/** The next takeover needs a majority of each team. The first is the team of this epoch, and the others are being replaced. */
export interface Config extends Step {
  readonly teams: readonly [Team, ...Team[]]
}

/** Describes the copy that a process holds. */
export interface Head {
  readonly process: Process
  /** A takeover without a majority begins a new branch. Within a branch, a newer copy has all confirmed changes of an older one. */
  readonly branch: string
  readonly epoch: number
  /** Counts the changes in this epoch. */
  readonly version: number
  readonly isEmpty: boolean
}

/** The state of an entity, or the number and the results of a caller's last batch. Both are JSON texts, and `null` removes the row. */
export type Row = readonly [table: Table, key: string, version: number, text: string | null, idleMs?: number]
export type Table = 'entities' | 'callers'

/** The commands of one caller for one shard. The caller repeats a batch until it has the results, and only then sends the next. */
export interface Batch {
  readonly shard: number
  readonly caller: Process
  readonly number: number
  readonly commands: readonly (readonly [id: string, text: string])[]
}

/** `null` means that the command was not applied, and belongs into the next batch. */
export type Result = { readonly reply?: unknown } | Refusal | null
export type Refusal = { readonly code: EntityError['code']; readonly cause: RemoteError | string }

/** A process has promised the epoch of the request, unless it names a `rival`: the epoch that it had promised before. */
export interface Vote {
  readonly rival?: number
  readonly config?: Config | undefined
  readonly head?: Head | undefined
  /** From a process without a configuration: the members that may have one. A new process may not know all of them. */
  readonly mayKnowMore?: readonly PeerName[]
}

/** The requests that travel in bundles, each with its response. */
export interface Steps {
  /** The response is a JSON text with the results. */
  run: [Batch, string]
  append: [Step & { readonly version: number; readonly rows: readonly Row[] }, true]
  promise: [Step, Vote]
  /** Makes a process a holder, whose copy combines the sources. */
  install: [{ readonly config: Config; readonly branch: string; readonly sources: readonly Head[] }, true]
  accept: [Config, true]
  /** Tells the owner the epoch of a process that has a vote which it should not have. */
  nudge: [Step, true]
}

export interface Topics {
  /** The next rows of a copy. */
  page: { request: Step; response: { readonly rows: readonly Row[]; readonly isLast: boolean } }
  watch: { request: string; response: string | Refusal }
}

const maxTextBytes = 1024 * 1024

/** The JSON text of a state, a command or a result. Throws if the value would change on its way, or is too large. */
export const textOf = (value: unknown): string => {
  const text = JSON.stringify(copyJson(value, 100))
  if (text.length * 3 <= maxTextBytes || Buffer.byteLength(text) <= maxTextBytes) return text
  throw new Error(`it has ${Buffer.byteLength(text)} bytes as JSON, and the limit is ${maxTextBytes}`)
}

/** A row in memory. */
export interface Held {
  readonly version: number
  readonly text: string
  /** When it was last written, by the scheduler of this node. */
  readonly usedMs: number
}

/** A turn of the event loop may handle a page of each shard, so pages are small. */
const [maxPageRows, maxPageLength] = [200, 128 * 1024]

/** One of the two copies of a shard. The entities are in the order of use, so the idle ones come first. */
export class Copy {
  readonly entities = new Map<string, Held>()
  readonly callers = new Map<string, Held>()
  branch = ''
  epoch = 0
  version = 0

  /** The higher version of a row stays, so this also merges two branches. */
  put(rows: readonly Row[], nowMs: number): void {
    for (const [table, key, version, text, idleMs = 0] of rows) {
      if (text !== null && version < (this[table].get(key)?.version ?? 0)) continue
      // Deleting the only row of a table makes V8 allocate a new one. A shard has few callers, so they need no order.
      if (text === null || table === 'entities') this[table].delete(key)
      if (text !== null) this[table].set(key, { version, text, usedMs: nowMs - idleMs })
    }
  }

  *pages(nowMs: number): Generator<Topics['page']['response'], undefined> {
    let [rows, length] = [[] as Row[], 0]
    for (const table of ['callers', 'entities'] satisfies Table[]) {
      for (const [key, { version, text, usedMs }] of this[table]) {
        rows.push([table, key, version, text, Math.floor(nowMs - usedMs)])
        length += key.length + text.length
        if (rows.length < maxPageRows && length < maxPageLength) continue
        yield { rows, isLast: false }
        ;[rows, length] = [[], 0]
      }
    }
    yield { rows, isLast: true }
  }
}
