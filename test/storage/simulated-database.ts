import { type Store, NotSavedError, type StoreRow, type StoreWrite } from 'grapevine-rx/storage'
import { memoryStore } from 'grapevine-rx/testing'
import { AsyncSubject, NEVER, type Observable, observeOn, type SchedulerLike } from 'rxjs'

/** A call of a store's method. */
export interface StoreCall {
  readonly host: string
  readonly method: keyof Store
  /** Of `load` and `save`. */
  readonly ids: readonly string[]
  readonly writes: readonly StoreWrite[]
}

/** What happens to a call. */
export type Fate =
  /** It fails at once, and says that it has written nothing. */
  | 'refused'
  /** It has no effect and no end. */
  | 'hangs'
  /** It has its effect, and then fails. */
  | 'reply lost'
  /** The times to the database and back. */
  | { readonly requestMs: number; readonly replyMs: number }

const usual = { requestMs: 1, replyMs: 1 }

/** The memory store behind a network, in virtual time. A call that is on its way has its effect, whatever becomes of its process. */
export class SimulatedDatabase {
  /** Decides about each call. `undefined` means a usual one. */
  fateOf: (call: StoreCall) => Fate | undefined = () => undefined
  readonly #store = memoryStore()

  constructor(private readonly scheduler: SchedulerLike) {}

  /** @param time The scheduler of the process, so that a reply waits while that is paused. */
  storeFor(host: string, time: () => SchedulerLike): Store {
    const store = this.#store
    const call$ = <T>(method: keyof Store, work: () => unknown, parts: Partial<StoreCall> = {}): Observable<T> =>
      this.#send<T>({ host, method, ids: [], writes: [], ...parts }, work).pipe(observeOn(time()))
    return {
      load: (type, ids) => call$('load', () => store.load(type, ids), { ids }),
      save: (type, writes) =>
        call$('save', () => store.save(type, writes), { ids: writes.map(({ id }) => id), writes }),
      due: (...input) => call$('due', () => store.due(...input)),
      list: (...input) => call$('list', () => store.list(...input)),
    }
  }

  rowOf(type: string, id: string): StoreRow | undefined {
    return (this.#store.load(type, [id]) as StoreRow[])[0]
  }

  /** Writes a row as an operator would, with the next version. */
  edit(type: string, id: string, fields: Partial<StoreRow>): void {
    const row = this.rowOf(type, id) ?? { id, version: 0, state: null, dueMs: null, meta: '{"format":1}' }
    void this.#store.save(type, [{ ...row, ...fields, version: row.version + 1, expectedVersion: row.version }])
  }

  #send<T>(call: StoreCall, work: () => unknown): Observable<T> {
    const fate = this.fateOf(call) ?? usual
    if (fate === 'hangs') return NEVER
    const reply = new AsyncSubject<T>()
    const { requestMs, replyMs } = typeof fate === 'string' ? usual : fate
    const respond = (result: T): void => {
      if (fate === 'refused') return reply.error(new NotSavedError(new Error('the database refuses')))
      if (fate === 'reply lost') return reply.error(new Error('the connection was reset'))
      reply.next(result)
      reply.complete()
    }
    this.scheduler.schedule(() => {
      const result = (fate === 'refused' ? undefined : work()) as T
      this.scheduler.schedule(() => respond(result), replyMs)
    }, requestMs)
    return reply
  }
}
