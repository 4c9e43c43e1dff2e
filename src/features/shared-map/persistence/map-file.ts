import { existsSync, type Stats, truncateSync } from 'node:fs'
import { chmod, copyFile, rename, rm, stat, writeFile } from 'node:fs/promises'
import { setImmediate } from 'node:timers/promises'
import * as t from 'io-ts'
import {
  auditTime,
  defer,
  interval,
  lastValueFrom,
  map,
  NEVER,
  type Observable,
  Subject,
  switchMap,
  takeUntil,
  takeWhile,
  tap,
} from 'rxjs'
import type { ConfigError } from '../../../gossip/index.js'
import { versionOf } from '../../../gossip/for-features.js'
import { messageOf } from '../../../lib/show.js'
import type { MapContext } from '../context.js'
import { type DurableStorage, saveDelayMs } from './durable-storage.js'
import { isSameWrite, type MapEntry, sliceBytes } from '../table/entries.js'
import type { MarkList } from '../table/writer-marks.js'
import { fileFormat } from '../format.js'
import { contentOf, linesOf } from './file-lines.js'
import { FileGuard } from './file-guard.js'
import { type Line, readLines } from './json-lines.js'
import { linkTargetOf } from './link-target.js'

/**
 * `writeFile` options that append and wait for the data to reach the disk. We use `O_SYNC` because Node's permission
 * model blocks `fsync`. Windows lacks `O_SYNC`, so there we use `fsync` if it's allowed.
 */
const durably = { flag: 'as', mode: 0o600, flush: process.platform === 'win32' && !('permission' in process) }

const headerCodec = t.intersection([
  t.type({ format: t.literal(fileFormat.version), map: t.string, purgedUntilMs: t.number }),
  t.partial({ isPartial: t.boolean }),
])

/**
 * Persists a table as an append-only log of JSON lines: a header, followed by slices of entries and marks. Saves
 * normally append their changes. If the file has grown to twice the map's size, or is damaged, we compact it by
 * replacing the whole file.
 */
export class MapFile implements DurableStorage {
  readonly problem = 'the file has not been saved yet'
  hasFullCopy = false
  /** Whether the header says that the file was saved during the replica's first copy. */
  #isMarkedPartial = false
  readonly refused$: Observable<ConfigError>
  /** Never a symlink, which would have its own lock, and which compaction would replace. */
  private readonly path: string
  readonly #guard: FileGuard
  #isClosed = false
  /** Emits when there is something to save. */
  readonly #changes = new Subject<void>()
  /** Changes waiting for the next save, by key. */
  #unsaved = new Map<string, MapEntry>()
  /** The version of the table's marks as of the last save. Marks alone don't cause a save. */
  #savedMarksVersion = 0
  /** Whether we've loaded everything we can from the file. */
  #isLoaded = false
  /** The total size of the valid lines we've read or written. */
  #bytes = 0
  /** Whether the last of those lines lacks its newline, which many editors and shell commands remove. */
  #lacksNewline = false
  /** The file's size when compaction last failed, or 0. We don't try again until it has doubled. */
  #uncompactedBytes = 0
  /** Where to back up a damaged file before replacing it. */
  #damagedPath: string | undefined
  /** The state of the latest save. After a failure, the next save writes the whole table. */
  #state: 'saved' | 'saving' | 'failed' = 'saved'
  /** The tail of a promise chain that runs saves one at a time. */
  #lastSave = Promise.resolve()

  /** Throws a `ConfigError` if the file can't be used for this map. */
  constructor(
    file: string,
    private readonly context: MapContext,
  ) {
    const { name, namespace, table, closed$ } = context
    this.path = linkTargetOf(file)
    this.#guard = new FileGuard(this.path, context, () => checkHeader(this.path, name))
    this.refused$ = this.#guard.refused$
    table.changes$.subscribe(({ entry, previous, isFromFile }) => {
      // Peers correct the expiry of every value that we load, which isn't worth saving them all again.
      if (isFromFile || (previous?.isDated === true && isSameWrite(entry, previous))) return
      this.#unsaved.set(entry.key, entry)
      this.#changes.next()
    })
    const save = (): void => void this.#trySave()
    const saves$ = this.#changes.pipe(auditTime(saveDelayMs, namespace.scheduler), takeUntil(closed$))
    saves$.subscribe({ next: save, complete: () => this.#close() })
  }

  get isSaved(): boolean {
    return this.#unsaved.size === 0 && this.#state === 'saved' && !this.#hasStaleHeader
  }

  get #hasStaleHeader(): boolean {
    return this.hasFullCopy && this.#isMarkedPartial
  }

  noteFullCopy(): void {
    this.hasFullCopy = true
    if (this.#hasStaleHeader) this.#changes.next()
  }

  /** Waits for the lock, then loads one slice per event loop turn. Completes at the end of the file. */
  load$(): Observable<unknown> {
    const slices$ = interval(0, this.context.namespace.scheduler).pipe(
      tap(() => this.#loadSlice()),
      map(() => this.#isLoaded),
      takeWhile((isLoaded) => !isLoaded),
    )
    return this.#guard.opened$.pipe(switchMap((isOpen) => (isOpen ? slices$ : NEVER)))
  }

  saveOwnWrites$(): Observable<unknown> {
    return defer(() => this.#save())
  }

  saveAll$(): Observable<unknown> {
    return defer(() => this.#trySave())
  }

  #close(): void {
    this.#isClosed = true
    if (this.isSaved) this.#guard.release()
    else void this.#trySave()
  }

  /** Resolves once all changes made so far have been written to the file. */
  #save(): Promise<void> {
    const releaseIfClosed = (): void => {
      if (this.#isClosed) this.#guard.release()
    }
    const write = (): Promise<void> => this.#write().finally(releaseIfClosed)
    this.#lastSave = this.#lastSave.then(write, write)
    return this.#lastSave
  }

  /** Like `#save`, but never rejects. Failures are already reported on `diagnostics$`. */
  #trySave(): Promise<void> {
    return this.#save().catch(() => undefined)
  }

  /** Loads the next slice. Loading stops at the first invalid line. */
  #loadSlice(): void {
    if (this.#bytes === 0 && !existsSync(this.path)) this.#isLoaded = true
    if (this.#isLoaded) return
    try {
      const lines = readLines(this.path, this.#bytes)
      for (const line of lines) this.#restore(line)
      if (this.#bytes === 0) throw new Error('it has no header')
      this.#isLoaded = lines.length === 0
    } catch (cause) {
      this.#isLoaded = true
      this.#noteDamage(cause)
    }
  }

  #restore({ json, bytes, hasNewline }: Line): void {
    const { table } = this.context
    const invalid = (): Error => new Error(`the line at byte ${this.#bytes} is ${hasNewline ? 'invalid' : 'cut off'}`)
    if (this.#bytes === 0) {
      if (!headerCodec.is(json)) throw invalid()
      table.purgedUntilMs = Math.max(table.purgedUntilMs, json.purgedUntilMs)
      this.#isMarkedPartial = json.isPartial === true
      this.hasFullCopy ||= !this.#isMarkedPartial
    } else {
      const content = contentOf(json, this.#bytes)
      if (content === undefined) throw invalid()
      for (const entry of content.entries) table.put(entry, { isFromFile: true })
      const hadSavedMarks = this.#savedMarksVersion === table.marks.version
      table.marks.adopt(content)
      if (hadSavedMarks) this.#savedMarksVersion = table.marks.version
    }
    this.#bytes += bytes
    this.#lacksNewline = !hasNewline
  }

  #noteDamage(cause: unknown): void {
    const { name, namespace } = this.context
    this.hasFullCopy = false
    this.#damagedPath = `${this.path}.damaged-${Math.floor(namespace.clock().wallMs)}`
    const message = `the file for shared map "${name}" is damaged (${messageOf(cause)}), so only the entries before the damage were loaded; the next save will back up the file to ${this.#damagedPath}`
    namespace.report({ kind: 'map-file', message })
  }

  async #write(): Promise<void> {
    if (this.isSaved) return
    const changes = this.#unsaved
    const marks = this.#takeMarks(this.#savedMarksVersion)
    const followsFailure = this.#state === 'failed'
    this.#unsaved = new Map()
    this.#state = 'saving'
    try {
      const isOpen = await lastValueFrom(this.#guard.opened$, { defaultValue: true })
      if (!isOpen) throw new Error('the map was not allowed to open it')
      const hasRelocked = this.#guard.relock()
      if (hasRelocked) this.#restartLoading()
      await this.#loadRest()
      const file = await stat(this.path).catch(() => undefined)
      const appends = !followsFailure && !hasRelocked && file !== undefined && this.#canAppendTo(file.size)
      if (appends) await writeFile(this.path, linesOf(changes.values(), marks, this.#bytes), durably)
      else await this.#writeAll(file)
      this.#bytes = (await stat(this.path)).size
      this.#lacksNewline = false
      this.#guard.checkStillHeld()
      this.#state = 'saved'
    } catch (cause) {
      const { name, namespace } = this.context
      const message = `cannot save shared map "${name}" to ${this.path} (will keep retrying): ${messageOf(cause)}`
      if (!followsFailure) namespace.report({ kind: 'map-file', message })
      this.#state = 'failed'
      this.#changes.next()
      throw cause
    }
  }

  #restartLoading(): void {
    this.#bytes = 0
    this.#lacksNewline = false
    this.#isLoaded = false
  }

  /** Returns the marks to save. Call this before collecting the entries, so the file has everything that they cover. */
  #takeMarks(sinceVersion: number): MarkList {
    const { stamps, table } = this.context
    stamps.publish()
    this.#savedMarksVersion = table.marks.version
    return table.marks.listSince(sinceVersion)
  }

  /** Finishes loading, so a save that starts before `load$` completes can't overwrite entries we haven't read. */
  async #loadRest(): Promise<void> {
    this.#loadSlice()
    while (!this.#isLoaded) {
      await setImmediate()
      this.#loadSlice()
    }
  }

  /** We can append if the file has a header, ends where we expect and hasn't grown too large. */
  #canAppendTo(fileBytes: number): boolean {
    const { sums, marks } = this.context.table
    const maxBytes = 2 * Math.max(sums.allBytes + marks.bytes, this.#uncompactedBytes) + sliceBytes
    if (this.#hasStaleHeader) return false
    return fileBytes > 0 && fileBytes === this.#bytes && !this.#lacksNewline && fileBytes < maxBytes
  }

  /**
   * Compacts the file, falling back to appending the whole table if it can't be replaced. That happens on Windows if
   * the file is open, and on Linux if it's a mount point.
   */
  async #writeAll(file: Stats | undefined): Promise<void> {
    if (this.#damagedPath !== undefined) await copyFile(this.path, this.#damagedPath)
    this.#damagedPath = undefined
    try {
      await this.#replace(file?.mode ?? durably.mode)
      this.#uncompactedBytes = 0
    } catch (cause) {
      if (file === undefined || file.size < this.#bytes) throw cause
      this.#skipValidLines()
      this.#guard.checkStillHeld()
      if (this.#bytes < file.size) truncateSync(this.path, this.#bytes) // removes a partial line
      if (this.#lacksNewline) await this.#endLastLine()
      await this.#appendTable(this.path, this.#bytes)
      if (!this.#isMarkedPartial) await clearPartialFlag(this.path)
      this.#uncompactedBytes = file.size
      const { name, namespace } = this.context
      const message = `saved shared map "${name}" but cannot compact ${this.path}, so the file will keep growing: ${messageOf(cause)}`
      namespace.report({ kind: 'map-file', message })
    }
  }

  async #endLastLine(): Promise<void> {
    await writeFile(this.path, '\n', durably)
    this.#bytes += 1
    this.#lacksNewline = false
  }

  /** Moves past any valid lines that follow ours. A process that the lock can't exclude may have appended them. */
  #skipValidLines(): void {
    for (let lines = readLines(this.path, this.#bytes); lines.length > 0; lines = readLines(this.path, this.#bytes)) {
      for (const { json, bytes, hasNewline } of lines) {
        if (this.#bytes === 0 ? !headerCodec.is(json) : contentOf(json, this.#bytes) === undefined) return
        this.#bytes += bytes
        this.#lacksNewline = !hasNewline
      }
    }
  }

  /** Writes the whole table to a temporary file and renames it, so a crash leaves either the old or the new file. */
  async #replace(mode: number): Promise<void> {
    const temporary = this.#guard.temporaryPath()
    await rm(temporary, { force: true })
    try {
      await this.#appendTable(temporary, 0)
      // This fails on volumes with fixed permissions, such as SMB shares.
      await chmod(temporary, mode).catch(() => undefined)
      await rename(temporary, this.path)
    } finally {
      await rm(temporary, { force: true })
    }
  }

  /** Appends the whole table to a file of the given size, starting with the header if the file is empty. */
  async #appendTable(path: string, fileBytes: number): Promise<void> {
    const { name, table } = this.context
    this.#isMarkedPartial = !this.hasFullCopy
    const partial = this.#isMarkedPartial && { isPartial: true }
    const header = { format: fileFormat.version, map: name, purgedUntilMs: table.purgedUntilMs, ...partial }
    const firstLine = fileBytes === 0 ? `${JSON.stringify(header)}\n` : ''
    if (firstLine !== '') await writeFile(path, firstLine, durably)
    const position = fileBytes + Buffer.byteLength(firstLine)
    await writeFile(path, linesOf(table.entries(), this.#takeMarks(0), position), durably)
  }
}

/** Overwrites the header's `isPartial` field with spaces, so that no other byte moves. */
const clearPartialFlag = async (path: string): Promise<void> => {
  const [header] = readLines(path, 0)
  if (!headerCodec.is(header?.json) || header.json.isPartial !== true) return
  const line = JSON.stringify({ ...header.json, isPartial: undefined })
  const padding = ' '.repeat(header.bytes - Buffer.byteLength(`${line}\n`))
  await writeFile(path, `${line}${padding}\n`, { flag: 'r+' })
}

/** Throws if this map can't use the file. Missing and damaged files are allowed. */
const checkHeader = (path: string, name: string): void => {
  try {
    const header = readLines(path, 0)[0]?.json
    const version = versionOf(header)
    if (version !== undefined && version !== fileFormat.version)
      throw new Error(fileFormat.explain({ subject: 'it', version, consequence: 'it was left unchanged' }))
    if (headerCodec.is(header) && header.map !== name) throw new Error(`it belongs to map "${header.map}"`)
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code !== 'ENOENT') throw cause
  }
}
