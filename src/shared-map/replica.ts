import {
  concat,
  defer,
  EMPTY,
  filter,
  merge,
  Observable,
  ReplaySubject,
  switchMap,
  take,
  takeUntil,
  takeWhile,
  timer,
  toArray,
} from 'rxjs'
import { openChannels } from '../api/channels.js'
import type { GossipInstance } from '../api/gossip.js'
import { type AnyValues, ConfigError, type Gossip, type Json, type Namespace, ValueError } from '../index.js'
import { show } from '../lib/show.js'
import { keepCurrent } from './catch-up.js'
import { Exchange } from './exchange.js'
import { type Holder, Holders, idKey, type MapContext, spaceOf } from './holders.js'
import { MapFile } from './map-file.js'
import { OwnWrites } from './own-writes.js'
import { bytesOf, entryOf, type Order, Store, takeSlice, textOf } from './store.js'
import type { SharedMapOptions } from './types.js'

/** A value of 1 MiB, and room for its key. */
const maxEntryBytes = 2 ** 20 + 4096
/** How long `close` waits for the holders. */
const closeTimeoutMs = 5000

/** This node's copy of a shared map. Every holder keeps all entries and none owns any, so nothing moves when a node ends. */
export class Replica implements MapContext {
  readonly space: Namespace
  readonly id: number
  readonly store: Store
  readonly file: MapFile | undefined
  readonly holders: Holders
  readonly ownWrites: OwnWrites
  /** Whether this node has all that the live holders had after its start, and after its last pause. */
  readonly isCurrent: () => boolean
  readonly isCurrent$: Observable<boolean>
  /** The entries that this node takes, from any writer. */
  readonly changes$: Store['changes$']
  readonly #closed = new ReplaySubject<void>(1)
  /** Emits when the replica closes, which the end of the node also causes. All other streams complete then. */
  readonly closed$ = this.#closed.asObservable()
  readonly #exchange: Exchange
  #closing: Promise<void> | undefined
  #state: 'open' | 'closed' | 'closed and reported' = 'open'

  constructor(
    readonly gossip: Gossip,
    readonly name: string,
    private readonly options: Pick<SharedMapOptions, 'file' | 'maxMapBytes'> & { readonly order?: Order },
  ) {
    const { closed$ } = this
    this.space = spaceOf(gossip, name)
    this.store = new Store(this.space.clock().wallMs, options.order)
    this.changes$ = this.store.changes$.pipe(takeUntil(closed$))
    const readers$ = serveReaders$(this)
    this.id = Math.floor(this.space.random() * 2 ** 30)
    this.file = options.file === undefined ? undefined : new MapFile(options.file, this)
    this.holders = new Holders(this)
    this.#exchange = new Exchange(this, this.holders)
    this.ownWrites = new OwnWrites(this, this.holders, this.#exchange)
    const { isCurrent, isCurrent$ } = keepCurrent(this, this.holders, this.#exchange, this.file?.load$() ?? EMPTY)
    this.isCurrent = isCurrent
    this.isCurrent$ = isCurrent$

    const onceCurrent$ = concat(
      isCurrent$.pipe(takeWhile((is) => !is)),
      merge(this.store.ageing$(this.space), readers$),
    )
    onceCurrent$.pipe(takeUntil(closed$)).subscribe()
    const handover = gossip.delayLeave(`the shared map "${name}"`, this.#handOver$(), { isHandover: true })
    closed$.subscribe(() => handover.unsubscribe())
    let isLeaving = false
    gossip.status$.pipe(takeUntil(closed$)).subscribe(({ kind }) => {
      isLeaving ||= kind === 'draining'
      if (kind === 'stopped') this.#end(isLeaving)
    })
  }

  /** Without a value, this deletes the key. It freezes the value. Throws a `ValueError` at a limit. */
  write(key: string, value?: Json, expiresAt = Infinity): void {
    const { store, space, name } = this
    const { maxMapBytes = 2 ** 27 } = this.options
    const replaced = store.get(key)
    const stamp = Math.max(Math.floor(space.clock().wallMs) * 1000, (replaced?.stamp ?? 0) + 1)
    const entry = entryOf(key, stamp, this.id, value, Math.ceil(expiresAt))
    const refuse = (limit: NonNullable<ValueError['limit']>, reason: string): never => {
      const message = `cannot set ${show(key)} in the shared map "${name}" with ${limit.name} = ${limit.max}: ${reason}`
      throw new ValueError(message, { limit })
    }
    const bytes = bytesOf(entry)
    const growth = value === undefined ? 0 : bytes - bytesOf(replaced)
    if (bytes > maxEntryBytes)
      refuse({ name: 'maxValueBytes', max: maxEntryBytes }, `with its key it has ${bytes} bytes`)
    if (growth > 0 && store.bytes + growth > maxMapBytes)
      refuse({ name: 'maxMapBytes', max: maxMapBytes }, 'the map is full; delete keys, or raise the option')
    if (this.#state !== 'open') return this.#reportLateWrite(key)
    if (replaced !== undefined && !store.wins(entry, replaced)) return
    this.ownWrites.add(key)
    store.put(entry)
  }

  /** Emits when this node is current, and every live holder has its entry of the key. A better entry of a holder has replaced it by then. */
  confirm$(key: string): Observable<unknown> {
    const ask$ = (holder: Holder) => this.#exchange.confirm$(holder, [this.store.get(key) ?? []].flat())
    return this.isCurrent$.pipe(
      switchMap((isCurrent) => (isCurrent ? this.holders.askAll$(ask$).pipe(toArray()) : EMPTY)),
      filter(this.isCurrent),
      take(1),
      takeUntil(this.closed$),
    )
  }

  /** Hands the entries over as `leave` does, and closes. */
  close(): Promise<void> {
    const limit$ = merge(this.closed$, timer(closeTimeoutMs, this.space.scheduler))
    return (this.#closing ??= new Promise((resolve) => {
      const complete = (): void => {
        if (this.#state === 'open') this.space.delete(idKey)
        this.#end(true)
        resolve(this.#exchange.messages.close())
      }
      this.#handOver$().pipe(takeUntil(limit$)).subscribe({ complete })
    }))
  }

  /** Completes when the holders and the file have all that this node has. */
  #handOver$(): Observable<unknown> {
    return defer(() => {
      const { ownWrites, file } = this
      const count = ownWrites.addAll()
      const isOpen = (): boolean => ownWrites.lacking(count).length > 0
      return merge(ownWrites.progress$.pipe(takeWhile(isOpen)), file?.isSaved === false ? file.trySave() : EMPTY)
    })
  }

  #end(isOrderly: boolean): void {
    if (this.#state !== 'open') return
    this.#state = 'closed'
    if (isOrderly && this.ownWrites.isUnconfirmed && this.file?.isSaved !== true) {
      const message = `this node ends with writes to the shared map "${this.name}" that no peer has confirmed and no file holds, so they may be lost`
      this.space.report({ kind: 'map-unconfirmed', message })
    }
    this.#closed.next()
  }

  /** A late write does not throw: timers of the application often outlive the node, and would end the process. */
  #reportLateWrite(key: string): void {
    const message = `the shared map "${this.name}" has closed: this write of ${show(key)} and all later ones are ignored`
    if (this.#state === 'closed') this.space.report({ kind: 'stopped', message, key })
    this.#state = 'closed and reported'
  }
}

export const readerService = (name: string): string => `map-reader:${name}`

/**
 * Lets an observer read the store, while the result is subscribed to. No member can connect to an observer, so it cannot use messages.
 * Each of its frames gets the next slice over the same channel, and an empty slice at the end.
 */
const serveReaders$ = ({ gossip, name, store }: MapContext): Observable<never> => {
  const node = gossip as unknown as GossipInstance<AnyValues>
  if (node.config.settings.isObserver)
    throw new ConfigError('an observer cannot hold a shared map: use a member, or "grapevine-rx map"')
  return new Observable(() => {
    const channels = openChannels(node, {
      service: readerService(name),
      maxFrameBytes: 1,
      accept: (channel) => {
        const entries = store.entries()
        const received = (): void => void channel.write(Buffer.from(textOf(takeSlice(entries))))
        return { received, drained: () => undefined, closed: () => undefined }
      },
    })
    channels.listening.catch(() => undefined) // the messages of the map report it
    return channels.close
  })
}
