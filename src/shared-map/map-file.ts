import { closeSync, openSync, readSync } from 'node:fs'
import { chmod, copyFile, mkdir, rename, rm, stat, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import * as t from 'io-ts'
import { auditTime, interval, map, type Observable, Subject, takeUntil, takeWhile } from 'rxjs'
import { ConfigError, type Namespace } from '../index.js'
import { messageOf } from '../lib/show.js'
import { entriesOf, type Entry, linesOf, sliceBytes } from './entry.js'
import type { Store } from './store.js'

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
  /** Whether the file may have lines that the store lacks. */
  #isLoading = false
  /** The size of the complete lines that this node has read or written. */
  #bytes = 0
  /** Where to keep the damaged file before it is replaced. */
  #damagedPath: string | undefined
  /** After a failure, the next save replaces the file. */
  #state: 'saved' | 'saving' | 'failed' = 'saved'
  #lastSave = Promise.resolve()

  /** Throws a `ConfigError` if the path cannot serve this map. */
  constructor(
    private readonly path: string,
    private readonly name: string,
    private readonly space: Namespace,
    private readonly store: Store,
    private readonly restore: (entries: readonly Entry[]) => void,
    closed$: Observable<unknown>,
  ) {
    try {
      const header = parse(linesAt(path, 0)[0])
      this.#isLoading = true
      if (headerCodec.is(header) && header.map !== name) throw new Error(`it belongs to the map "${header.map}"`)
    } catch (cause) {
      const message = `option "file": the shared map "${name}" cannot use ${path}: ${messageOf(cause)}`
      if ((cause as NodeJS.ErrnoException).code !== 'ENOENT') throw new ConfigError(message, { cause })
    }
    const save = (): void => void this.save().catch(() => undefined) // `#write` has reported it
    const saves$ = this.#changes.pipe(auditTime(saveDelayMs, space.scheduler), takeUntil(closed$))
    saves$.subscribe({ next: save, complete: save })
  }

  /** Whether the file holds all changes. */
  get isSaved(): boolean {
    return this.#unsaved.size === 0 && this.#state === 'saved'
  }

  /** Restores one slice in each turn, and completes at the end of the file. */
  load$(): Observable<unknown> {
    return interval(0, this.space.scheduler).pipe(
      map(() => this.#readSlice()),
      takeWhile(Boolean),
    )
  }

  changed(entry: Entry): void {
    this.#unsaved.set(entry.key, entry)
    this.#changes.next()
  }

  /** Resolves when the file holds all changes so far. */
  save(): Promise<void> {
    const write = (): Promise<void> => this.#write()
    return (this.#lastSave = this.#lastSave.then(write, write))
  }

  async #write(): Promise<void> {
    const { path, name, store } = this
    if (this.isSaved) return
    const [changes, hasFailed] = [this.#unsaved, this.#state === 'failed']
    this.#unsaved = new Map()
    this.#state = 'saving'
    try {
      while (this.#readSlice()) await setImmediate()
      const old = await stat(path).catch(() => undefined)
      if (old?.size === this.#bytes && old.size > 0 && this.#bytes < 2 * store.bytes + sliceBytes && !hasFailed) {
        await writeFile(path, linesOf(changes.values()), durably)
      } else await this.#replace(old?.mode ?? durably.mode)
      this.#bytes = (await stat(path)).size
      this.#state = 'saved'
    } catch (cause) {
      const message = `this node cannot save the shared map "${name}" to ${path}, and keeps trying: ${messageOf(cause)}`
      if (!hasFailed) this.space.report({ kind: 'map-file', message })
      this.#state = 'failed'
      this.#changes.next()
      throw cause
    }
  }

  async #replace(mode: number): Promise<void> {
    const { path, name, store } = this
    const temporary = `${path}.tmp`
    await mkdir(dirname(path), { recursive: true })
    await rm(temporary, { force: true })
    await writeFile(temporary, `${JSON.stringify({ format: 2, map: name, forgottenMs: store.forgottenMs })}\n`, durably)
    await writeFile(temporary, linesOf(store.entries()), durably)
    await chmod(temporary, mode)
    if (this.#damagedPath !== undefined) await copyFile(path, this.#damagedPath)
    this.#damagedPath = undefined
    await rename(temporary, path)
  }

  /** Returns whether more may follow. */
  #readSlice(): boolean {
    if (!this.#isLoading) return false
    try {
      const lines = linesAt(this.path, this.#bytes)
      if (lines.length === 0 && this.#bytes === 0) throw new Error('it has no header')
      for (const line of lines) this.#readLine(line)
      return (this.#isLoading = lines.length > 0)
    } catch (cause) {
      this.#setAside(cause)
      return (this.#isLoading = false)
    }
  }

  #readLine(line: Buffer): void {
    const json = parse(line)
    const entries = this.#bytes > 0 ? entriesOf(json) : undefined
    if (this.#bytes === 0 && headerCodec.is(json)) this.store.forgottenMs = json.forgottenMs
    else if (entries !== undefined) this.restore(entries)
    else throw new Error(`the line at byte ${this.#bytes} is invalid`)
    this.#bytes += line.length + 1
  }

  #setAside(cause: unknown): void {
    const kept = `${this.path}.damaged-${Math.floor(this.space.clock().wallMs)}`
    const message = `the file of the shared map "${this.name}" is damaged (${messageOf(cause)}): this node uses only its intact beginning, and keeps a copy as ${kept} when it saves`
    this.space.report({ kind: 'map-file', message })
    this.#damagedPath = kept
  }
}

/** The complete lines from a position on: those that fit into one slice, or else the first one. */
const linesAt = (path: string, position: number, maxBytes = sliceBytes): Buffer[] => {
  const [file, buffer] = [openSync(path, 'r'), Buffer.allocUnsafe(maxBytes)]
  let rest: Buffer
  try {
    rest = buffer.subarray(0, readSync(file, buffer, { position }))
  } finally {
    closeSync(file)
  }
  const lines: Buffer[] = []
  for (let end; (end = rest.indexOf('\n')) >= 0; rest = rest.subarray(end + 1)) {
    if (lines.push(rest.subarray(0, end)) === 1 && maxBytes > sliceBytes) break
  }
  return lines.length === 0 && rest.length === maxBytes ? linesAt(path, position, 2 * maxBytes) : lines
}

const parse = (line: Buffer | undefined): unknown => {
  try {
    return JSON.parse(String(line))
  } catch {
    return undefined
  }
}
