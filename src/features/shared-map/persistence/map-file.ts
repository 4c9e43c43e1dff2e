import {
  auditTime,
  concatMap,
  defer,
  EMPTY,
  lastValueFrom,
  map,
  NEVER,
  type Observable,
  repeat,
  Subject,
  switchMap,
  takeUntil,
  takeWhile,
  timer,
} from 'rxjs'
import type { ConfigError } from '../../../gossip/index.js'
import type { MapContext } from '../context.js'
import { type Disk, diskOf, type FileWork } from './disk.js'
import { type DurableStorage, saveDelayMs } from './durable-storage.js'
import { isSameWrite, type MapEntry } from '../table/entries.js'
import { FileGuard } from './file-guard.js'
import { checkHeader } from './file-header.js'
import { FileLog } from './file-log.js'
import { fileProblemOf } from './file-problem.js'
import { linkTargetOf } from './link-target.js'

/** Persists a table in a file. This class decides when to load and save, and `FileLog` does the reading and writing. */
export class MapFile implements DurableStorage {
  readonly problem = 'the file has not been saved yet'
  readonly refused$: Observable<ConfigError>
  released$: Observable<unknown> = EMPTY
  /** Never a symlink, which would have its own lock, and which compaction would replace. */
  private readonly path: string
  readonly #disk: Disk
  readonly #guard: FileGuard
  readonly #log: FileLog
  #isClosed = false
  /** Emits when there is something to save. */
  readonly #changes = new Subject<void>()
  /** Changes waiting for the next save, by key. */
  #unsaved = new Map<string, MapEntry>()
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
    this.#disk = diskOf(context)
    this.#guard = new FileGuard(this.path, context, () => checkHeader(this.path, name))
    this.#log = new FileLog(this.path, context, this.#guard, this.#disk)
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
    return this.#unsaved.size === 0 && this.#state === 'saved' && !this.#log.hasStaleHeader
  }

  get hasFullCopy(): boolean {
    return this.#log.hasFullCopy
  }

  noteFullCopy(): void {
    this.#log.hasFullCopy = true
    if (this.#log.hasStaleHeader) this.#changes.next()
  }

  /** Waits for the lock, then loads one slice per event loop turn. Completes at the end of the file. */
  load$(): Observable<unknown> {
    const slices$ = timer(0, this.context.namespace.scheduler).pipe(
      concatMap(() => this.#disk.run(this.#log.loadSlice())),
      repeat(),
      map(() => this.#log.isLoaded),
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
    if (this.isSaved) this.#release()
    else void this.#trySave()
  }

  #release(): void {
    this.released$ = this.#disk.run(this.#guard.release())
  }

  /** Resolves once all changes made so far have been written to the file. */
  #save(): Promise<void> {
    const releaseIfClosed = (): void => {
      if (this.#isClosed) this.#release()
    }
    const write = (): Promise<void> => this.#write().finally(releaseIfClosed)
    this.#lastSave = this.#lastSave.then(write, write)
    return this.#lastSave
  }

  /** Like `#save`, but never rejects. Failures are already reported on `diagnostics$`. */
  #trySave(): Promise<void> {
    return this.#save().catch(() => undefined)
  }

  /** Locks and rewinds in one piece of work, or a slice that was read in between would be taken for the header. */
  *#relock(): FileWork<boolean> {
    const hasRelocked = yield* this.#guard.relock()
    if (hasRelocked) this.#log.restartLoading()
    return hasRelocked
  }

  async #write(): Promise<void> {
    if (this.isSaved) return
    const changes = this.#unsaved
    const marks = this.#log.takeNewMarks()
    const followsFailure = this.#state === 'failed'
    this.#unsaved = new Map()
    this.#state = 'saving'
    try {
      const isOpen = await lastValueFrom(this.#guard.opened$, { defaultValue: true })
      if (!isOpen) throw new Error('the map was not allowed to open it')
      const hasRelocked = await this.#disk.finish(this.#relock())
      await this.#log.loadRest()
      await this.#log.save(changes.values(), marks, { mayAppend: !followsFailure && !hasRelocked })
      await this.#disk.finish(this.#guard.checkStillHeld())
      this.#state = 'saved'
    } catch (cause) {
      const { name, namespace } = this.context
      const message = `cannot save shared map "${name}" to ${this.path} (will keep retrying): ${fileProblemOf(cause)}`
      if (!followsFailure) namespace.report({ kind: 'map-file', message })
      this.#state = 'failed'
      this.#changes.next()
      throw cause
    }
  }
}
