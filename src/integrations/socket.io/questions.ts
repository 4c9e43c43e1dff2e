import {
  catchError,
  EMPTY,
  filter,
  firstValueFrom,
  map,
  merge,
  mergeAll,
  mergeMap,
  Observable,
  of,
  takeUntil,
  tap,
  timer,
  toArray,
} from 'rxjs'
import type { BroadcastFlags } from 'socket.io-adapter'
import type { PeerName } from '../../index.js'
import type { Namespaces } from './namespaces.js'
import type { Routes } from './routes.js'
import { codeOf, isGone, type Servers } from './servers.js'
import type { Data, IoSocket, Selection } from './socket-io.js'
import { asJson, isSmall } from './values.js'

/** An event that asks for acknowledgements yields the number of its receivers on a server, and then their answers. */
export type Report = readonly ['count', clients: number] | readonly ['ack', answer: unknown]

interface Gathered {
  readonly answers: unknown[]
  readonly error: Error | null
}

/** As in the other adapters of Socket.IO. */
const defaultTimeoutMs = 5000

/** The operations that wait for answers of all live servers: broadcasts with acknowledgements, `fetchSockets` and `serverSideEmitWithAck`. */
export class Questions {
  readonly #fetch$: (peer: PeerName, selection: Selection, timeoutMs: number) => Observable<unknown[]>
  readonly #askServer$: (peer: PeerName, question: [string, Data], timeoutMs: number) => Observable<unknown[]>
  readonly #askClients$: (peer: PeerName, question: [Selection, Data, BroadcastFlags]) => Observable<Report>

  constructor(
    private readonly servers: Servers,
    private readonly routes: Routes,
    private readonly namespaces: Namespaces,
  ) {
    this.#fetch$ = servers.defineRequest('fetch', async (selection: Selection) =>
      (await this.#find(selection)).map(describe),
    )
    this.#askServer$ = servers.defineRequest('ask-server', ([namespace, data]: [string, Data]) => {
      const local = this.namespaces.get(namespace).at(-1)
      if (local === undefined) return []
      return new Promise<unknown[]>((resolve) =>
        local.receiveFromServer([...data, (answer: unknown) => resolve([asJson(answer) ?? null])]),
      )
    })
    this.#askClients$ = servers.defineStream(
      'ask-clients',
      ([selection, data, flags]: [Selection, Data, BroadcastFlags]) =>
        this.#askLocalClients$(selection, data, flags).pipe(map((report) => asJson(report) as Report)),
    )
  }

  /** Sends an event that asks for acknowledgements. Emits one count, when all servers have told theirs. */
  askClients$(selection: Selection, data: Data, flags: BroadcastFlags): Observable<Report> {
    const ask$ = (peer: PeerName): Observable<Report> => {
      let hasCount = false
      return this.#askClients$(peer, [selection, data, flags]).pipe(
        tap(() => (hasCount = true)),
        catchError((cause: unknown) => (isGone(cause) && !hasCount ? of<Report>(['count', 0]) : this.#fail(cause))),
      )
    }
    let [missingCounts, clients] = [2, 0]
    const remote$ = (flags.local === true ? of([]) : this.#peers$(selection)).pipe(
      tap((peers) => (missingCounts += peers.length)),
      mergeMap((peers) => merge(of<Report>(['count', 0]), ...peers.map(ask$))),
    )
    const local$ = this.#askLocalClients$(selection, data, flags).pipe(
      catchError((cause: unknown) => this.#fail(cause)),
    )
    // A short timeout must not take the event out of the queue. Socket.IO ignores late answers.
    const end$ = timer(Math.max(flags.timeout ?? 0, defaultTimeoutMs), this.servers.keys.scheduler)
    return merge(remote$, local$).pipe(
      map((report): Report => (report[0] === 'ack' ? report : ['count', (clients += report[1])])),
      filter(([kind]) => kind === 'ack' || --missingCounts === 0),
      takeUntil(end$),
    )
  }

  async fetchSockets(selection: Selection, { local, timeout = defaultTimeoutMs }: BroadcastFlags): Promise<unknown[]> {
    if (local === true) return this.#find(selection)
    const remote = this.#gather(selection, (peer) => this.#fetch$(peer, selection, timeout))
    const [own, { answers, error }] = await Promise.all([this.#find(selection), remote])
    if (error !== null) throw error
    return [...own, ...answers]
  }

  askServers(namespace: string, data: Data): Promise<Gathered> {
    const everybody = { namespace, rooms: [], except: [] }
    return this.#gather(everybody, (peer) => this.#askServer$(peer, [namespace, data], defaultTimeoutMs))
  }

  /** Emits once: the live servers that may have selected sockets. */
  #peers$(selection: Selection): Observable<readonly PeerName[]> {
    return this.servers.started$.pipe(map(() => this.routes.select(selection) ?? this.servers.live))
  }

  /** Waits for all servers. One that is gone has no answers, and causes no error. */
  async #gather(selection: Selection, ask$: (peer: PeerName) => Observable<unknown[]>): Promise<Gathered> {
    const errors: Error[] = []
    const note = (error: unknown): unknown[] => {
      if (!isGone(error)) errors.push(error as Error)
      return []
    }
    const answers$ = this.#peers$(selection).pipe(
      mergeAll(),
      mergeMap((peer) => ask$(peer).pipe(catchError((error: unknown) => of(note(error))))),
      toArray(),
    )
    const answers = await firstValueFrom(answers$, { defaultValue: [] })
    const [cause = null] = errors
    const timeout = `timeout reached: only ${answers.length - errors.length} responses received out of ${answers.length}`
    return { answers: answers.flat(), error: codeOf(cause) === 'TIMEOUT' ? new Error(timeout, { cause }) : cause }
  }

  async #find(selection: Selection): Promise<IoSocket[]> {
    return (await Promise.all(this.namespaces.get(selection.namespace).map((local) => local.find(selection)))).flat()
  }

  #askLocalClients$(selection: Selection, data: Data, flags: BroadcastFlags): Observable<Report> {
    return new Observable((subscriber) => {
      let missing = 0
      const report = (next: Report): void => {
        subscriber.next(next)
        if (missing === 0) subscriber.complete()
      }
      const ack = (answer: unknown): void => {
        missing -= 1
        report(['ack', answer])
      }
      for (const local of this.namespaces.get(selection.namespace)) {
        const [clients, cancel] = local.ask(selection, data, flags, ack)
        missing += clients
        subscriber.add(() => missing > 0 && cancel())
      }
      report(['count', missing])
    })
  }

  /** The count or an answer stays missing, so Socket.IO gives the application a timeout. */
  #fail(cause: unknown): Observable<never> {
    this.servers.reportLoss(cause)
    return EMPTY
  }
}

/** What Socket.IO needs for a `RemoteSocket`. The session store of express-session is circular. HTTP bounds all of a handshake but `auth`. */
const describe = ({ id, handshake, rooms, data }: IoSocket): unknown =>
  asJson({
    id,
    handshake: { ...handshake, sessionStore: undefined, auth: isSmall(handshake.auth) ? handshake.auth : {} },
    rooms: isSmall([...rooms]) ? [...rooms] : [id],
    data,
  })
