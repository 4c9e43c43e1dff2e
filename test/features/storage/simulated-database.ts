import { RowRefusedError, type Store, type StoreRow, type StoreWrite } from 'grapevine-rx/storage'
import { memoryStore } from 'grapevine-rx/testing'
import { AsyncSubject, NEVER, type Observable, observeOn, type SchedulerLike } from 'rxjs'

/** A call to one of the store's methods. */
export interface StoreCall {
  readonly host: string
  readonly method: 'load' | 'save' | 'list'
  readonly type: string
  /** The row ids passed to `load` or `save`. Empty for `list`. */
  readonly ids: readonly string[]
  readonly writes: readonly StoreWrite[]
}

/** The simulated outcome of a store call. */
export type Fate =
  /** The call fails without having any effect. */
  | 'refused'
  /** The call fails with a `RowRefusedError`, which means that a retry would fail too. */
  | 'violates a constraint'
  /** The call has no effect and never completes. */
  | 'hangs'
  /** The call takes effect, but the caller gets an error. */
  | 'reply lost'
  /**
   * A save becomes visible, but fails before it reaches the standby. `failOver` undoes it unless a later save has
   * committed.
   */
  | 'not durable'
  /** The call takes effect, but its reply is lost, so the client resends it and returns the second result. */
  | 'resent'
  /** The call succeeds, with these latencies to the database and back. */
  | { readonly requestMs: number; readonly replyMs: number }

type Work = (fate: Fate) => unknown

interface TypedWrite {
  readonly type: string
  readonly write: StoreWrite
}

const usual = { requestMs: 1, replyMs: 1 }

/** Returns a `fateOf` that fails every tenth call, like a database that's running out of connections. */
export const refusingEveryTenthCall = (): (() => Fate | undefined) => {
  let calls = 0
  return () => {
    calls += 1
    return calls % 10 === 0 ? 'refused' : undefined
  }
}

/**
 * A memory store behind a simulated network, in virtual time. Calls in flight still take effect if their process dies.
 */
export class SimulatedDatabase {
  /** Decides the outcome of each call. Return `undefined` for a normal, successful call. */
  fateOf: (call: StoreCall) => Fate | undefined = () => undefined
  #store = memoryStore()
  /** The rows on the synchronous standby, keyed by type and id. */
  readonly #standby = new Map<string, TypedWrite>()
  /** The writes that only the primary has, oldest first. */
  #unreplicated: TypedWrite[] = []

  constructor(private readonly scheduler: SchedulerLike) {}

  /** @param time The scheduler of the process, so that a reply waits while that is paused. */
  storeFor(host: string, time: () => SchedulerLike): Store {
    const call$ = <T>(
      method: StoreCall['method'],
      parts: Partial<StoreCall> & { type: string },
      work: Work,
    ): Observable<T> => this.#send<T>({ host, method, ids: [], writes: [], ...parts }, work).pipe(observeOn(time()))
    return {
      load: (type, ids, knownVersions) =>
        call$('load', { type, ids }, () => this.#store.load(type, ids, knownVersions)),
      save: (type, writes) =>
        call$('save', { type, ids: writes.map(({ id }) => id), writes }, (fate) => this.#save(type, writes, fate)),
      list: (type) => call$('list', { type }, () => this.#store.list(type)),
    }
  }

  rowOf(type: string, id: string): StoreRow | undefined {
    return (this.#store.load(type, [id]) as StoreRow[])[0]
  }

  /** Edits a row directly, as an operator would. Increments the version unless `fields` sets one. */
  edit(type: string, id: string, fields: Partial<StoreRow>): void {
    const row = this.rowOf(type, id) ?? { id, version: 0, state: null, meta: '{"format":1}' }
    this.#save(type, [{ ...row, version: row.version + 1, ...fields, expectedVersion: row.version }], usual)
  }

  /** Promotes the standby, and returns the writes that were visible on the primary but are now lost. */
  failOver(): StoreWrite[] {
    const lost = this.#unreplicated.map(({ write }) => write)
    this.#unreplicated = []
    this.#store = memoryStore()
    for (const { type, write } of this.#standby.values())
      void this.#store.save(type, [{ ...write, expectedVersion: 0 }])
    return lost
  }

  /**
   * Applies a save. As in PostgreSQL, a commit makes all earlier writes durable, but a save that changes no rows
   * doesn't wait for the standby.
   */
  #save(type: string, writes: readonly StoreWrite[], fate: Fate): string[] {
    const saved = new Set(this.#store.save(type, writes) as string[])
    for (const write of writes) if (saved.has(write.id)) this.#unreplicated.push({ type, write })
    if (saved.size > 0 && fate !== 'not durable')
      for (const one of this.#unreplicated.splice(0)) this.#standby.set(`${one.type}\0${one.write.id}`, one)
    return [...saved]
  }

  #send<T>(call: StoreCall, work: Work): Observable<T> {
    const fate = this.fateOf(call) ?? usual
    if (fate === 'hangs') return NEVER
    const reply = new AsyncSubject<T>()
    const { requestMs, replyMs } = typeof fate === 'string' ? usual : fate
    const respond = (result: T): void => {
      if (fate === 'refused') return reply.error(new Error('the database refuses'))
      if (fate === 'violates a constraint')
        return reply.error(new RowRefusedError(new Error('a row violates a constraint')))
      if (fate === 'reply lost' || (fate === 'not durable' && call.method === 'save'))
        return reply.error(new Error('the connection was reset'))
      reply.next(result)
      reply.complete()
    }
    this.scheduler.schedule(() => {
      if (fate === 'resent') work(fate)
      const result = (fate === 'refused' || fate === 'violates a constraint' ? undefined : work(fate)) as T
      this.scheduler.schedule(() => respond(result), replyMs)
    }, requestMs)
    return reply
  }
}
