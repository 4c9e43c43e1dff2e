import { connect } from 'node:net'
import { catchError, defer, EMPTY, endWith, first, ignoreElements, map, mergeMap, Observable, repeat, tap } from 'rxjs'
import type { Address } from '../core/lib/address.js'
import { type Connections, type FrameConnection, ignored } from '../network/channels/connections.js'
import { nssocketDefaults } from '../network/transport/tcp/options.js'
import type { Transport } from '../network/transport/transport.js'
import type { GossipEnvironment } from './environment.js'

/** A proxy in front of a dead process closes a connection within this time. A later end may come from a process that has woken. */
const minOpenMs = 1000

/** `Namespace.portClosed$` documents it. */
export const portClosed$ = ({ transport, scheduler }: GossipEnvironment, address: Address): Observable<void> => {
  const { connections }: Transport & { readonly connections?: Connections | undefined } = transport
  const connection$ = connections?.dial$(address).pipe(mergeMap(simulated$)) ?? socket$(address)
  const openMs$ = defer(() => {
    let openedMs = Infinity
    return connection$.pipe(
      tap(() => (openedMs = scheduler.now())),
      catchError(() => EMPTY),
      ignoreElements(),
      endWith(0),
      map(() => scheduler.now() - openedMs),
    )
  })
  return openMs$.pipe(
    repeat(),
    first((openMs) => openMs < minOpenMs),
    map(() => undefined),
  )
}

/** Emits when a connection opens, and completes when it ends. It uses plain TCP, because a blocked process answers no handshake. */
const socket$ = ({ host, port }: Address): Observable<void> =>
  new Observable((subscriber) => {
    const socket = connect({ host, port, timeout: nssocketDefaults.connectTimeoutMs }, () => {
      socket.setTimeout(0).setKeepAlive(true, 1000)
      subscriber.next()
    })
    for (const event of ['timeout', 'error', 'close']) socket.on(event, () => subscriber.complete())
    socket.resume().unref()
    return () => socket.destroy()
  })

const simulated$ = (connection: FrameConnection): Observable<void> =>
  new Observable((subscriber) => {
    connection.events = { ...ignored, closed: () => subscriber.complete() }
    subscriber.next()
    return connection.destroy
  })
