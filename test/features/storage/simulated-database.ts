import { RowRefusedError, type Store, type StoreRow, type StoreWrite } from 'grapevine-rx/storage'
import { memoryStore } from 'grapevine-rx/testing'
import { AsyncSubject, NEVER, type Observable, observeOn, type SchedulerLike } from 'rxjs'

/** A call of a store's method. */
export interface StoreCall {
  readonly host: string
  readonly method: 'load' | 'save' | 'list'
  readonly type: string
  /** Of `load` and `save`. */
  readonly ids: readonly string[]
  readonly writes: readonly StoreWrite[]
}

/** What happens to a call. */
export type Fate =
  /** It fails at once, without an effect. */
  | 'refused'
  /** It fails at once, and says that a retry would fail, too. */
  | 'violates a constraint'
  /** It has no effect and no end. */
  | 'hangs'
  /** It has its effect, and then fails. */
  | 'reply lost'
  /** A save becomes visible, and fails before the standby has it. `failOver` undoes it, unless a later save has been committed. */
  | 'not durable'
  /** It has its effect and loses its reply. The client sends it again, and returns the second result. */
  | 'resent'
  /** The times to the database and back. */
  | { readonly requestMs: number; readonly replyMs: number }

type Work = (fate: Fate) => unknown

interface TypedWrite {
  readonly type: string
  readonly write: StoreWrite
}

const usual = { requestMs: 1, replyMs: 1 }

/** A `fateOf` for a database that is short of connections. */
export const refusingEveryTenthCall = (): (() => Fate | undefined) => {
  let calls = 0
  return () => {
    calls += 1
    return calls % 10 === 0 ? 'refused' : undefined
  }
}

/** The memory store behind a network, in virtual time. A call that is on its way has its effect, whatever becomes of its process. */
export class SimulatedDatabase {
  /** Decides about each call. `undefined` means a usual one. */
  fateOf: (call: StoreCall) => Fate | undefined = () => undefined
  #store = memoryStore()
  /** The rows that the synchronous standby has, by their type and id. */
  readonly #standby = new Map<string, TypedWrite>()
  /** The writes that only the primary has, in their order. */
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

  /** Writes a row as an operator would, with the next version unless `fields` has one. */
  edit(type: string, id: string, fields: Partial<StoreRow>): void {
    const row = this.rowOf(type, id) ?? { id, version: 0, state: null, meta: '{"format":1}' }
    this.#save(type, [{ ...row, version: row.version + 1, ...fields, expectedVersion: row.version }], usual)
  }

  /** Promotes the standby. Returns the visible writes that are lost. */
  failOver(): StoreWrite[] {
    const lost = this.#unreplicated.map(({ write }) => write)
    this.#unreplicated = []
    this.#store = memoryStore()
    for (const { type, write } of this.#standby.values())
      void this.#store.save(type, [{ ...write, expectedVersion: 0 }])
    return lost
  }

  /** As in PostgreSQL, a commit makes all earlier writes durable, and a save that writes no row does not wait for the standby. */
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
