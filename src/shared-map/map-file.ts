import { chmod, copyFile, mkdir, rename, rm, stat, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import * as t from 'io-ts'
import { auditTime, interval, map, type Observable, Subject, takeUntil, takeWhile, tap } from 'rxjs'
import { ConfigError } from '../index.js'
import { versionOf } from '../lib/format.js'
import { messageOf } from '../lib/show.js'
import type { MapContext } from './context.js'
import { entriesOf, type MapEntry, fileTimeMs, sliceBytes, takeSlice, stringifyEntries } from './entries.js'
import { fileFormat } from './format.js'
import { type Line, readLines } from './json-lines.js'

/** Changes are collected for this time. A failed save is repeated as often. */
const saveDelayMs = 500
/** Appends, and returns when the disk has the data. Node's permission model would refuse `fsync`. */
const durably = { flag: 'as', mode: 0o600 }

const headerCodec = t.type({ format: t.literal(fileFormat.version), map: t.string, purgedUntilMs: t.number })

/**
 * Keeps a table in a file of JSON lines: a header, and then slices of entries. A save appends the changes. It replaces the file if that
 * has grown to twice the size of the map, or if a crash has left a part of a line.
 */
export class MapFile {
  /** Emits when there is something to save. */
  readonly #changes = new Subject<void>()
  /** The changes that no save has taken yet, by key. */
  #unsaved = new Map<string, MapEntry>()
  /** Whether the table has all that the file can give. */
  #isLoaded: boolean
  /** The size of the complete lines that this node has read or written. */
  #bytes = 0
  /** Where to keep the damaged file before it is replaced. */
  #damagedPath: string | undefined
  /** Of the latest save. After a failure, the next one replaces the file. */
  #state: 'saved' | 'saving' | 'failed' = 'saved'
  /** Saves run one after the other. */
  #lastSave = Promise.resolve()

  /** Throws a `ConfigError` if the path cannot serve this map. */
  constructor(
    readonly path: string,
    private readonly context: MapContext,
  ) {
    const { name, space, table, closed$ } = context
    this.#isLoaded = inspect(path, name) === 'missing'
    table.changes$.subscribe(({ entry, isFromFile }) => {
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
      tap(() => this.#loadSlice()),
      map(() => this.#isLoaded),
      takeWhile((isLoaded) => !isLoaded),
    )
  }

  /** Resolves when the file holds all changes so far. */
  save(): Promise<void> {
    const write = (): Promise<void> => this.#write()
    this.#lastSave = this.#lastSave.then(write, write)
    return this.#lastSave
  }

  /** Never rejects. A failure is on `diagnostics$` anyway. */
  trySave(): Promise<void> {
    return this.save().catch(() => undefined)
  }

  /** Restores the next slice. The first invalid line ends the loading. */
  #loadSlice(): void {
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

  #restore({ json, bytes }: Line): void {
    const { table } = this.context
    const invalid = (): Error => new Error(`the line at byte ${this.#bytes} is invalid`)
    if (this.#bytes === 0) {
      if (!headerCodec.is(json)) throw invalid()
      table.purgedUntilMs = json.purgedUntilMs
    } else {
      const entries = entriesOf(json, fileTimeMs)
      if (entries === undefined) throw invalid()
      for (const entry of entries) table.put(entry, { isFromFile: true })
    }
    this.#bytes += bytes
  }

  #noteDamage(cause: unknown): void {
    const { name, space } = this.context
    this.#damagedPath = `${this.path}.damaged-${Math.floor(space.clock().wallMs)}`
    const message = `the file of the shared map "${name}" is damaged (${messageOf(cause)}): this node uses only its intact beginning, and keeps a copy as ${this.#damagedPath} when it saves`
    space.report({ kind: 'map-file', message })
  }

  async #write(): Promise<void> {
    if (this.isSaved) return
    const changes = this.#unsaved
    const followsFailure = this.#state === 'failed'
    this.#unsaved = new Map()
    this.#state = 'saving'
    try {
      await this.#loadRest()
      const file = await stat(this.path).catch(() => undefined)
      const appends = !followsFailure && file !== undefined && this.#canAppendTo(file.size)
      if (appends) await writeFile(this.path, linesOf(changes.values()), durably)
      else await this.#replace(file?.mode ?? durably.mode)
      this.#bytes = (await stat(this.path)).size
      this.#state = 'saved'
    } catch (cause) {
      const { name, space } = this.context
      const message = `this node cannot save the shared map "${name}" to ${this.path}, and keeps trying: ${messageOf(cause)}`
      if (!followsFailure) space.report({ kind: 'map-file', message })
      this.#state = 'failed'
      this.#changes.next()
      throw cause
    }
  }

  /** A save may come before `load$` has ended. It must not replace entries that the table has not read. */
  async #loadRest(): Promise<void> {
    this.#loadSlice()
    while (!this.#isLoaded) {
      await setImmediate()
      this.#loadSlice()
    }
  }

  /** The file must have a header, must end with the last line that this node knows, and must not have grown too large. */
  #canAppendTo(fileBytes: number): boolean {
    return fileBytes > 0 && fileBytes === this.#bytes && fileBytes < 2 * this.context.table.bytes + sliceBytes
  }

  /** Writes the whole table into a new file, and renames that. So a crash leaves either the old file or the new one. */
  async #replace(mode: number): Promise<void> {
    const { name, table } = this.context
    const temporary = `${this.path}.tmp`
    await mkdir(dirname(this.path), { recursive: true })
    await rm(temporary, { force: true })
    const header: t.TypeOf<typeof headerCodec> = {
      format: fileFormat.version,
      map: name,
      purgedUntilMs: table.purgedUntilMs,
    }
    await writeFile(temporary, `${JSON.stringify(header)}\n`, durably)
    await writeFile(temporary, linesOf(table.entries()), durably)
    await chmod(temporary, mode)
    if (this.#damagedPath !== undefined) await copyFile(this.path, this.#damagedPath)
    this.#damagedPath = undefined
    await rename(temporary, this.path)
  }
}

/** Throws a `ConfigError` if the map must not use the file. It may use a damaged one. */
const inspect = (path: string, name: string): 'present' | 'missing' => {
  try {
    const header = readLines(path, 0)[0]?.json
    const version = versionOf(header)
    if (version !== undefined && version !== fileFormat.version)
      throw new Error(fileFormat.explain({ subject: 'it', version, consequence: 'this node leaves it as it is' }))
    if (headerCodec.is(header) && header.map !== name) throw new Error(`it belongs to the map "${header.map}"`)
    return 'present'
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === 'ENOENT') return 'missing'
    throw new ConfigError(`option "file": the shared map "${name}" cannot use ${path}: ${messageOf(cause)}`, { cause })
  }
}

function* linesOf(entries: Iterator<MapEntry, unknown>): Generator<string> {
  for (let slice = takeSlice(entries); slice.length > 0; slice = takeSlice(entries))
    yield `${stringifyEntries(slice, fileTimeMs)}\n`
}
