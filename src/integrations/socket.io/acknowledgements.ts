import { filter, forkJoin, map, Observable, race, takeUntil, timer } from 'rxjs'
import type { AckCallback, Broadcast, CountCallback, Namespaces } from './namespaces.js'
import type { RoomRoutes } from './routes.js'
import { type ServerRpc, isGone, type Servers } from './servers.js'
import { asJson, defaultTimeoutMs } from './socket-io.js'

/** A server first reports how many clients it sent the event to, and then reports each acknowledgement. */
type AckProgress =
  { readonly kind: 'count'; readonly clients: number } | { readonly kind: 'ack'; readonly answer: unknown }

/**
 * Broadcasts an event across all servers and collects the clients' acknowledgements. These events aren't replayed on
 * recovery.
 */
export class Acknowledgements {
  readonly #askClients$: ServerRpc<Broadcast, AckProgress>

  constructor(
    private readonly servers: Servers,
    private readonly routes: RoomRoutes,
    private readonly namespaces: Namespaces,
  ) {
    this.#askClients$ = servers.defineStream('ask-clients', (event) =>
      this.#askLocalClients$(event).pipe(
        // Drop acknowledgements that can't be sent. All of this server's acknowledgements for the event share one
        // stream, so a bad one would fail the stream and lose the others too.
        filter((report) => servers.canSend(report, 'an acknowledgement from a Socket.IO client')),
        map((report) => asJson(report) as AckProgress),
      ),
    )
  }

  emit(event: Broadcast, count: CountCallback, ack: AckCallback): void {
    const { servers, routes } = this
    // Socket.IO expects `count` to be called exactly `serverCount()` times, but we may end up asking a different number
    // of servers. It only uses the sum of the counts, so we report 0 for each peer now, and the cluster-wide total in
    // the last call.
    servers.live.forEach(() => count(0))
    let missingCounts = 1 // our own
    let allClients = 0
    const add: CountCallback = (clients) => {
      allClients += clients
      missingCounts -= 1
      if (missingCounts === 0) servers.guard(() => count(allClients))
    }
    const after$ = (ms = 0): Observable<0> => timer(ms, servers.gossipNamespace.scheduler)
    // Ending a stream also discards the event if it's still queued for that server. To keep a short timeout from losing
    // the event, we wait for at least the default timeout. This is safe because Socket.IO ignores late
    // acknowledgements. Closing the adapter cancels the extra wait.
    const end$ = forkJoin([after$(event.flags.timeout), race(after$(defaultTimeoutMs), servers.closed$)])
    const follow = (reports$: Observable<AckProgress>): void => this.#follow(reports$.pipe(takeUntil(end$)), add, ack)
    if (event.flags.local !== true) {
      missingCounts += 1 // a placeholder until we've discovered the other servers
      servers.start.whenOpen(() => {
        const peers = routes.selectLive(event.selection)
        missingCounts += peers.length
        for (const peer of peers) follow(this.#askClients$(peer, event))
        add(0)
      })
    }
    follow(this.#askLocalClients$(event))
  }

  /** Forwards one server's count and acknowledgements. */
  #follow(reports$: Observable<AckProgress>, add: CountCallback, ack: AckCallback): void {
    let hasCount = false
    reports$.subscribe({
      next: (report) => {
        hasCount = true
        if (report.kind === 'count') add(report.clients)
        else this.servers.guard(() => ack(report.answer))
      },
      error: (cause: unknown) => {
        // A server that went away before sending its count is treated as having no clients. Otherwise, a count or
        // acknowledgement stays missing, so Socket.IO reports a timeout.
        if (!isGone(cause)) this.servers.reportLoss(cause)
        else if (!hasCount) add(0)
      },
    })
  }

  #askLocalClients$(event: Broadcast): Observable<AckProgress> {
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
      for (const local of this.namespaces.get(event.selection.namespace)) {
        const { clients, cancel } = local.ask(event, ack)
        missingAnswers += clients
        subscriber.add(() => {
          if (missingAnswers > 0) cancel()
        })
      }
      report({ kind: 'count', clients: missingAnswers })
    })
  }
}
