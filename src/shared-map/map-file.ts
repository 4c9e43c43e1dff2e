import { readFileSync, renameSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { dirname } from 'node:path'
import writeAtomic from 'fast-write-atomic'
import * as t from 'io-ts'
import { auditTime, type Observable, Subject, takeUntil } from 'rxjs'
import { ConfigError, type Namespace } from '../index.js'
import { messageOf } from '../lib/show.js'
import { type Entry, isEntry } from './entry.js'
import { type Marks, marksCodec } from './marks.js'

/** Each save writes the whole map, so changes are collected for this time. A failed save is repeated as often. */
const saveDelayMs = 500

/** All that a node knows about a map. */
export interface Snapshot {
  readonly marks: Marks
  readonly entries: readonly (readonly [string, Entry])[]
}

const fileCodec = t.type({
  format: t.literal(1),
  map: t.string,
  marks: marksCodec,
  entries: t.array(t.tuple([t.string, t.refinement(t.unknown, isEntry)])),
})

/** Keeps the snapshot of a map in a JSON file. A crash leaves the previous file or the new one, never a part. */
export class MapFile {
  readonly #changes = new Subject<void>()
  #isDirty = false
  #hasFailed = false
  #runningSaves = 0
  #lastSave = Promise.resolve()

  constructor(
    private readonly path: string,
    private readonly name: string,
    private readonly space: Namespace,
    private readonly snapshot: () => Snapshot,
    stopped$: Observable<unknown>,
  ) {
    const save = (): void => void this.save().catch(() => undefined) // `#write` has reported it
    this.#changes
      .pipe(auditTime(saveDelayMs, space.scheduler), takeUntil(stopped$))
      .subscribe({ next: save, complete: save })
  }

  /** Whether a change is not in the file yet, and the last save has not failed. */
  get isBehind(): boolean {
    return (this.#isDirty || this.#runningSaves > 0) && !this.#hasFailed
  }

  /** Returns `undefined` if there is no file, or a damaged one. Throws a `ConfigError` if the path cannot serve this map. */
  load(): Snapshot | undefined {
    const { path, name } = this
    try {
      const json = parse(readFileSync(path, 'utf8'))
      if (!fileCodec.is(json)) {
        this.#setAside()
        return undefined
      }
      if (json.map !== name) throw new Error(`it belongs to the map "${json.map}"`)
      return json
    } catch (cause) {
      if ((cause as NodeJS.ErrnoException).code === 'ENOENT') return undefined
      throw new ConfigError(`option "file": the shared map "${name}" cannot use ${path}: ${messageOf(cause)}`, {
        cause,
      })
    }
  }

  changed(): void {
    this.#isDirty = true
    this.#changes.next()
  }

  /** Resolves when the file holds all changes so far. */
  save(): Promise<void> {
    // One save runs and one waits. The waiting one takes its snapshot when it begins, so it covers all changes until then.
    if (this.#isDirty && this.#runningSaves < 2) {
      this.#runningSaves += 1
      const write = (): Promise<void> => this.#write()
      this.#lastSave = this.#lastSave.then(write, write)
    }
    return this.#lastSave
  }

  async #write(): Promise<void> {
    const { path, name } = this
    try {
      if (!this.#isDirty) return
      this.#isDirty = false
      const text = JSON.stringify({ format: 1, map: name, ...this.snapshot() })
      await mkdir(dirname(path), { recursive: true })
      await writeAtomic.promise(path, Buffer.from(text))
      this.#hasFailed = false
    } catch (cause) {
      const message = `this node cannot save the shared map "${name}" to ${path}, and keeps trying: ${messageOf(cause)}`
      if (!this.#hasFailed) this.space.report({ kind: 'map-file', message })
      this.#hasFailed = true
      this.changed()
      throw cause
    } finally {
      this.#runningSaves -= 1
    }
  }

  #setAside(): void {
    const { path, name, space } = this
    const kept = `${path}.damaged-${Math.floor(space.clock().wallMs)}`
    renameSync(path, kept)
    const message = `the file of the shared map "${name}" is damaged: this node starts without it, and keeps it as ${kept}`
    // Later, because the application may subscribe to `diagnostics$` after it has created the map.
    space.scheduler.schedule(() => space.report({ kind: 'map-file', message }))
  }
}

const parse = (text: string): unknown => {
  try {
    return JSON.parse(text, (_, part: unknown) => Object.freeze(part))
  } catch {
    return undefined
  }
}
