import { filter, map, Observable, takeUntil, timer } from 'rxjs'
import type { BroadcastFlags } from 'socket.io-adapter'
import type { AckCallback, CountCallback, Namespaces, Selection } from './namespaces.js'
import type { RoomRoutes } from './routes.js'
import { type ServerRpc, isGone, type Servers } from './servers.js'
import { asJson, type EventData, defaultTimeoutMs } from './socket-io.js'

/** An event that asks its receivers for acknowledgements. */
interface EventWithAck {
  readonly selection: Selection
  readonly data: EventData
  readonly flags: BroadcastFlags
}

/** A server reports the number of its receivers first, and then each of their answers. */
type AckProgress =
  { readonly kind: 'count'; readonly clients: number } | { readonly kind: 'ack'; readonly answer: unknown }

/** Sends an event to the clients of all servers, and collects their answers. Recovery does not repeat such an event. */
export class Acknowledgements {
  readonly #askClients$: ServerRpc<EventWithAck, AckProgress>

  constructor(
    private readonly servers: Servers,
    private readonly routes: RoomRoutes,
    private readonly namespaces: Namespaces,
  ) {
    this.#askClients$ = servers.defineStream('ask-clients', (event) =>
      this.#askLocalClients$(event).pipe(
        // An invalid answer would end the stream, which also has the answers of other clients.
        filter((report) => servers.canSend(report, 'the acknowledgement of a Socket.IO client')),
        map((report) => asJson(report) as AckProgress),
      ),
    )
  }

  emit(event: EventWithAck, count: CountCallback, ack: AckCallback): void {
    const { servers, routes } = this
    // Socket.IO needs exactly as many counts as `serverCount` says now. The last one has the clients of all servers.
    servers.live.forEach(() => count(0))
    const sum = new ClientCounter((clients) => servers.guard(() => count(clients)))
    // A short timeout must not take the event out of the queue. Socket.IO ignores late answers.
    const end$ = timer(Math.max(event.flags.timeout ?? 0, defaultTimeoutMs), servers.gossipNamespace.scheduler)
    const follow = (reports$: Observable<AckProgress>): void => this.#follow(reports$.pipe(takeUntil(end$)), sum, ack)
    if (event.flags.local !== true) {
      sum.expect(1) // stands for the other servers until they are known
      servers.start.whenOpen(() => {
        const peers = routes.selectLive(event.selection)
        sum.expect(peers.length)
        for (const peer of peers) follow(this.#askClients$(peer, event))
        sum.add(0)
      })
    }
    follow(this.#askLocalClients$(event))
  }

  /** Passes on the reports of one server. */
  #follow(reports$: Observable<AckProgress>, sum: ClientCounter, ack: AckCallback): void {
    let hasCount = false
    reports$.subscribe({
      next: (report) => {
        hasCount = true
        if (report.kind === 'count') sum.add(report.clients)
        else this.servers.guard(() => ack(report.answer))
      },
      error: (cause: unknown) => {
        // After any other failure the count or an answer stays missing, so Socket.IO gives the application a timeout.
        if (isGone(cause) && !hasCount) sum.add(0)
        else this.servers.reportLoss(cause)
      },
    })
  }

  #askLocalClients$({ selection, data, flags }: EventWithAck): Observable<AckProgress> {
    return new Observable((subscriber) => {
      let missingAnswers = 0
      const report = (next: AckProgress): void => {
        subscriber.next(next)
        if (missingAnswers === 0) subscriber.complete()
      }
      const ack = (answer: unknown): void => {
        missingAnswers -= 1
        report({ kind: 'ack', answer })
      }
      for (const local of this.namespaces.get(selection.namespace)) {
        const { clients, cancel } = local.ask(selection, data, flags, ack)
        missingAnswers += clients
        subscriber.add(() => {
          if (missingAnswers > 0) cancel()
        })
      }
      report({ kind: 'count', clients: missingAnswers })
    })
  }
}

/** Adds up the receivers of an event, and calls back when each server has given its count. At first it expects only this server. */
class ClientCounter {
  #missingCounts = 1
  #clients = 0

  constructor(private readonly done: CountCallback) {}

  expect(counts: number): void {
    this.#missingCounts += counts
  }

  add(clients: number): void {
    this.#clients += clients
    this.#missingCounts -= 1
    if (this.#missingCounts === 0) this.done(this.#clients)
  }
}
