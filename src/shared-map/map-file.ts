import { closeSync, openSync, readSync } from 'node:fs'
import { chmod, copyFile, mkdir, rename, rm, stat, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import * as t from 'io-ts'
import { auditTime, interval, map, type Observable, Subject, takeUntil, takeWhile } from 'rxjs'
import { ConfigError } from '../index.js'
import { messageOf } from '../lib/show.js'
import type { MapContext } from './holders.js'
import { entriesOf, type Entry, sliceBytes, takeSlice, textOf } from './store.js'

/** Changes are collected for this time. A failed save is repeated as often. */
const saveDelayMs = 500
/** Appends, and returns when the disk has the data. Node's permission model would refuse `fsync`. */
const durably = { flag: 'as', mode: 0o600 }

const headerCodec = t.type({ format: t.literal(2), map: t.string, forgottenMs: t.number })

/**
 * Keeps a store in a file of JSON lines: a header, and then slices of entries. A save appends the changes. It replaces the file if that
 * has grown to twice the size of the map, or if a crash has left a part of a line.
 */
export class MapFile {
  readonly #changes = new Subject<void>()
  #unsaved = new Map<string, Entry>()
  /** Restores one slice in each step. A new file has none. */
  readonly #loading: Iterator<void> = [].values()
  /** The size of the complete lines that this node has read or written. */
  #bytes = 0
  /** Where to keep the damaged file before it is replaced. */
  #damagedPath: string | undefined
  /** After a failure, the next save replaces the file. */
  #state: 'saved' | 'saving' | 'failed' = 'saved'
  #lastSave = Promise.resolve()

  /** Throws a `ConfigError` if the path cannot serve this map. */
  constructor(
    readonly path: string,
    private readonly context: MapContext,
  ) {
    const { name, space, store, closed$ } = context
    try {
      const header = parse(linesAt(path, 0)[0])
      if (headerCodec.is(header) && header.map !== name) throw new Error(`it belongs to the map "${header.map}"`)
      this.#loading = this.#load()
    } catch (cause) {
      const message = `option "file": the shared map "${name}" cannot use ${path}: ${messageOf(cause)}`
      if ((cause as NodeJS.ErrnoException).code !== 'ENOENT') throw new ConfigError(message, { cause })
    }
    store.changes$.subscribe(({ entry, isFromFile }) => {
      if (isFromFile) return
      this.#unsaved.set(entry.key, entry)
      this.#changes.next()
    })
    const save = (): void => void this.trySave()
    const saves$ = this.#changes.pipe(auditTime(saveDelayMs, space.scheduler), takeUntil(closed$))
    saves$.subscribe({ next: save, complete: save })
  }

  get isSaved(): boolean {
    return this.#unsaved.size === 0 && this.#state === 'saved'
  }

  /** Restores one slice in each turn, and completes at the end of the file. */
  load$(): Observable<unknown> {
    return interval(0, this.context.space.scheduler).pipe(
      map(() => this.#loading.next()),
      takeWhile(({ done }) => done !== true),
    )
  }

  /** Resolves when the file holds all changes so far. */
  save(): Promise<void> {
    const write = (): Promise<void> => this.#write()
    return (this.#lastSave = this.#lastSave.then(write, write))
  }

  /** Never rejects. A failure is on `diagnostics$` anyway. */
  trySave(): Promise<void> {
    return this.save().catch(() => undefined)
  }

  async #write(): Promise<void> {
    const { name, store, space } = this.context
    if (this.isSaved) return
    const [changes, hasFailed] = [this.#unsaved, this.#state === 'failed']
    this.#unsaved = new Map()
    this.#state = 'saving'
    try {
      while (this.#loading.next().done !== true) await setImmediate()
      const old = await stat(this.path).catch(() => undefined)
      if (old?.size === this.#bytes && old.size > 0 && this.#bytes < 2 * store.bytes + sliceBytes && !hasFailed) {
        await writeFile(this.path, linesOf(changes.values()), durably)
      } else await this.#replace(old?.mode ?? durably.mode)
      this.#bytes = (await stat(this.path)).size
      this.#state = 'saved'
    } catch (cause) {
      const message = `this node cannot save the shared map "${name}" to ${this.path}, and keeps trying: ${messageOf(cause)}`
      if (!hasFailed) space.report({ kind: 'map-file', message })
      this.#state = 'failed'
      this.#changes.next()
      throw cause
    }
  }

  async #replace(mode: number): Promise<void> {
    const { name, store } = this.context
    const temporary = `${this.path}.tmp`
    await mkdir(dirname(this.path), { recursive: true })
    await rm(temporary, { force: true })
    await writeFile(temporary, `${JSON.stringify({ format: 2, map: name, forgottenMs: store.forgottenMs })}\n`, durably)
    await writeFile(temporary, linesOf(store.entries()), durably)
    await chmod(temporary, mode)
    if (this.#damagedPath !== undefined) await copyFile(this.path, this.#damagedPath)
    this.#damagedPath = undefined
    await rename(temporary, this.path)
  }

  *#load(): Generator<void> {
    const { name, store, space } = this.context
    try {
      for (let lines; (lines = linesAt(this.path, this.#bytes)).length > 0; yield) {
        for (const line of lines) {
          const json = parse(line)
          const entries = this.#bytes > 0 ? entriesOf(json) : undefined
          if (this.#bytes === 0 && headerCodec.is(json)) store.forgottenMs = json.forgottenMs
          else if (entries !== undefined) for (const entry of entries) store.put(entry, true)
          else throw new Error(`the line at byte ${this.#bytes} is invalid`)
          this.#bytes += line.length + 1
        }
      }
      if (this.#bytes === 0) throw new Error('it has no header')
    } catch (cause) {
      this.#damagedPath = `${this.path}.damaged-${Math.floor(space.clock().wallMs)}`
      const message = `the file of the shared map "${name}" is damaged (${messageOf(cause)}): this node uses only its intact beginning, and keeps a copy as ${this.#damagedPath} when it saves`
      space.report({ kind: 'map-file', message })
    }
  }
}

function* linesOf(entries: Iterator<Entry, unknown>): Generator<string> {
  for (let slice; (slice = takeSlice(entries)).length > 0;) yield `${textOf(slice)}\n`
}

/** The complete lines from a position on. It reads one slice, or more if the first line is longer. */
const linesAt = (path: string, position: number, maxBytes = sliceBytes): Buffer[] => {
  const [file, buffer, lines] = [openSync(path, 'r'), Buffer.allocUnsafe(maxBytes), [] as Buffer[]]
  try {
    let rest = buffer.subarray(0, readSync(file, buffer, { position }))
    for (let end; (end = rest.indexOf('\n')) >= 0; rest = rest.subarray(end + 1)) lines.push(rest.subarray(0, end))
    return rest.length === maxBytes ? linesAt(path, position, 2 * maxBytes) : lines
  } finally {
    closeSync(file)
  }
}

const parse = (line: Buffer | undefined): unknown => {
  try {
    return JSON.parse(String(line))
  } catch {
    return undefined
  }
}
