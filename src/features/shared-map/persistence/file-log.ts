import type { Stats } from 'node:fs'
import { chmod, copyFile, rename, rm, stat, writeFile } from 'node:fs/promises'
import { setImmediate } from 'node:timers/promises'
import { messageOf } from '../../../lib/show.js'
import type { MapContext } from '../context.js'
import { fileFormat } from '../format.js'
import { type MapEntry, sliceBytes } from '../table/entries.js'
import type { MarkList } from '../table/writer-marks.js'
import { call, type Disk, exists, type FileWork } from './disk.js'
import type { FileGuard } from './file-guard.js'
import { clearPartialFlag, headerCodec } from './file-header.js'
import { contentOf, linesOf } from './file-lines.js'
import { fileProblemOf } from './file-problem.js'
import { type Line, readLines } from './json-lines.js'

/**
 * `writeFile` options that append and wait for the data to reach the disk. We use `O_SYNC` because Node's permission
 * model blocks `fsync`. Windows lacks `O_SYNC`, so there we use `fsync` if it's allowed.
 */
const durably = { flag: 'as', mode: 0o600, flush: process.platform === 'win32' && !('permission' in process) }

/** Whether a write ran out of space. Appending the same data would fail too, and leave the disk full. */
const lacksRoom = (cause: unknown): boolean => {
  const { code, syscall } = Object(cause) as NodeJS.ErrnoException
  return syscall === 'write' && (code === 'ENOSPC' || code === 'EDQUOT')
}

/**
 * Reads and writes a table as an append-only log of JSON lines: a header, followed by slices of entries and marks.
 * Saves normally append their changes. If the file has grown to twice the map's size, or is damaged, we compact it by
 * replacing the whole file.
 */
export class FileLog {
  /** See `DurableStorage`. */
  hasFullCopy = false
  /** Whether we've loaded everything we can from the file. */
  isLoaded = false
  /** Whether the header says that the file was saved during the replica's first copy. */
  #isMarkedPartial = false
  /** The version of the table's marks as of the last save. Marks alone don't cause a save. */
  #savedMarksVersion = 0
  /** The total size of the valid lines we've read or written. */
  #bytes = 0
  /** Whether the last of those lines lacks its newline, which many editors and shell commands remove. */
  #lacksNewline = false
  /** The file's size when compaction last failed, or 0. We don't try again until it has doubled. */
  #uncompactedBytes = 0
  /** Where to back up a damaged file before replacing it. */
  #damagedPath: string | undefined

  constructor(
    private readonly path: string,
    private readonly context: MapContext,
    private readonly guard: FileGuard,
    private readonly disk: Disk,
  ) {}

  get hasStaleHeader(): boolean {
    return this.hasFullCopy && this.#isMarkedPartial
  }

  /** Loads the next slice. Loading stops at the first invalid line. */
  *loadSlice(): FileWork {
    if (this.#bytes === 0 && !(yield* exists(this.path))) this.isLoaded = true
    if (this.isLoaded) return
    try {
      const lines = yield* readLines(this.path, this.#bytes)
      for (const line of lines) this.#restore(line)
      if (this.#bytes === 0) throw new Error('it has no header')
      this.isLoaded = lines.length === 0
    } catch (cause) {
      this.isLoaded = true
      this.#noteDamage(cause)
    }
  }

  #restore({ json, bytes, hasNewline }: Line): void {
    const { table } = this.context
    const invalid = (): Error => new Error(`the line at byte ${this.#bytes} is ${hasNewline ? 'invalid' : 'cut off'}`)
    if (this.#bytes === 0) {
      if (!headerCodec.is(json)) throw invalid()
      table.inheritPurge(json.purgedUntilMs)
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

  restartLoading(): void {
    this.#bytes = 0
    this.#lacksNewline = false
    this.isLoaded = false
  }

  /** Returns the marks that have risen since the last save. See `#takeMarks`. */
  takeNewMarks(): MarkList {
    return this.#takeMarks(this.#savedMarksVersion)
  }

  /** Appends the changes if it can, and otherwise writes the whole table. Call `loadRest` first. */
  async save(
    changes: Iterator<MapEntry>,
    marks: MarkList,
    { mayAppend }: { readonly mayAppend: boolean },
  ): Promise<void> {
    // Without a temporary file to rename, we have to create the file in place.
    if (this.#bytes === 0 && this.guard.mayOnlyAppend) await writeFile(this.path, '', durably)
    const file = await stat(this.path).catch(() => undefined)
    const appends = mayAppend && file !== undefined && this.#canAppendTo(file.size)
    if (appends) await writeFile(this.path, linesOf(changes, marks, this.#bytes), durably)
    else await this.#writeAll(file)
    this.#bytes = (await stat(this.path)).size
    this.#lacksNewline = false
  }

  /** Returns the marks to save. Call this before collecting the entries, so the file has everything that they cover. */
  #takeMarks(sinceVersion: number): MarkList {
    const { stamps, table } = this.context
    stamps.publish()
    this.#savedMarksVersion = table.marks.version
    return table.marks.listSince(sinceVersion)
  }

  /** Finishes loading, so a save that starts before `load$` completes can't overwrite entries we haven't read. */
  async loadRest(): Promise<void> {
    while (!this.isLoaded) {
      await this.disk.finish(this.loadSlice())
      await setImmediate()
    }
  }

  /** We can append if the file has a header, ends where we expect and hasn't grown too large. */
  #canAppendTo(fileBytes: number): boolean {
    const { sums, marks } = this.context.table
    const maxBytes = 2 * Math.max(sums.allBytes + marks.bytes, this.#uncompactedBytes) + sliceBytes
    if (this.hasStaleHeader) return false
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
      if (file === undefined || file.size < this.#bytes || lacksRoom(cause)) throw cause
      await this.disk.finish(this.#removePartialLine(file.size))
      if (this.#lacksNewline) await this.#endLastLine()
      await this.#appendTable(this.path, this.#bytes)
      if (!this.#isMarkedPartial) await clearPartialFlag(this.path, this.disk)
      this.#uncompactedBytes = file.size
      const { name, namespace } = this.context
      const message = `saved shared map "${name}" but cannot compact ${this.path}, so the file will keep growing: ${fileProblemOf(cause)}`
      namespace.report({ kind: 'map-file', message })
    }
  }

  async #endLastLine(): Promise<void> {
    await writeFile(this.path, '\n', durably)
    this.#bytes += 1
    this.#lacksNewline = false
  }

  *#removePartialLine(fileBytes: number): FileWork {
    yield* this.#skipValidLines()
    yield* this.guard.checkStillHeld()
    if (this.#bytes < fileBytes) yield* call('truncate', this.path, this.#bytes)
  }

  /** Moves past any valid lines that follow ours. A process that the lock can't exclude may have appended them. */
  *#skipValidLines(): FileWork {
    for (;;) {
      const lines = yield* readLines(this.path, this.#bytes)
      if (lines.length === 0) return
      for (const { json, bytes, hasNewline } of lines) {
        if (this.#bytes === 0 ? !headerCodec.is(json) : contentOf(json, this.#bytes) === undefined) return
        this.#bytes += bytes
        this.#lacksNewline = !hasNewline
      }
    }
  }

  /**
   * Writes the whole table to a temporary file and renames it, so a crash leaves either the old or the new file.
   *
   * We don't use write-file-atomic. It ignores short writes, so a full disk can leave a truncated file, and its signal
   * handler cuts a graceful shutdown short.
   */
  async #replace(mode: number): Promise<void> {
    const temporary = this.guard.temporaryPath()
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
