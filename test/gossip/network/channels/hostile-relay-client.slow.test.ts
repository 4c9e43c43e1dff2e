// These tests run a cluster without keys, in which an attacker speaks the relay protocol but breaks its rules.
import { SimulatedCluster } from 'grapevine-rx/testing'
import { mergeMap, type Observable, of, tap } from 'rxjs'
import { hostFor } from '../../../../src/gossip/node/contract/host.js'
import { answer$, attempt$, type FrameConnection, ignored } from '../../../../src/gossip/network/channels/channel.js'
import { LoadAwareClock } from '../../../../src/gossip/network/channels/load-aware-clock.js'
import { type ChannelContext, PeerChannel } from '../../../../src/gossip/network/channels/peer-channel.js'
import { maxCarriers } from '../../../../src/gossip/network/channels/relay.js'
import { tunnel$, writeChunks } from '../../../../src/gossip/network/channels/tcp-connections.js'
import { binaryFrame } from '../../../../src/gossip/network/transport/tcp/frame.js'

const relayService = 'grapevine-rx:relay'
const frameOf = (signal: object): Buffer => Buffer.from(JSON.stringify(signal))

/** Starts a cluster in which `b` runs a service and rejects the host `mallory`, while the relay `c` admits everyone. */
const startCluster = () => {
  const cluster = new SimulatedCluster()
  const c = cluster.start('c', { options: { cluster: 'shop' } })
  const b = cluster.start('b', { options: { cluster: 'shop', admit: ({ address }) => address !== 'mallory' } })
  const mallory = cluster.start('mallory', { options: { cluster: 'shop' } })
  const accept = jest.fn(() => ignored)
  hostFor(b).openChannels({ service: 'orders', maxFrameBytes: 100, accept })
  cluster.advanceBy(5000)

  const connections = cluster.network.transportAt(mallory.address)!.connections!
  const context: ChannelContext = {
    cluster: 'shop',
    name: mallory.name,
    keyring: undefined,
    clock: new LoadAwareClock({ awakeMs: () => cluster.now(), roundTripMs: () => 0 }, cluster.scheduler),
    channels: new Set(),
    services: new Map(),
    admissionFault: () => undefined,
    count: () => undefined,
    report: () => undefined,
  }
  const channel$ = (peer: string, name: string, connection$: Observable<FrameConnection>): Observable<PeerChannel> =>
    attempt$((succeed, fail) => {
      const service = { service: name, maxFrameBytes: 1e5, accept: () => ignored }
      const events = { ...ignored, opened: () => succeed(channel), closed: fail }
      const channel: PeerChannel = new PeerChannel(context, { peer, service, events })
      return channel.open((salt) => connection$.pipe(mergeMap((one) => answer$(one, salt)))).destroy
    })
  const inside$ = (carrier: PeerChannel) =>
    tunnel$(connections, carrier, { isDialler: true, remote: '', via: c.name, noteBuffered: () => undefined })
  const toRelay$ = (connection$ = connections.dial$(c.address)) => channel$(c.name, relayService, connection$)
  /** Opens a tunnel to `c` itself, claiming to come from the address `remote`. */
  const claiming$ = (remote: string) =>
    toRelay$().pipe(
      tap((carrier) => carrier.write(frameOf({ kind: 'open', remote }))),
      mergeMap(inside$),
    )
  const forwarded$ = (carrier$: Observable<PeerChannel>, to: string) =>
    carrier$.pipe(
      mergeMap((carrier) => answer$(carrier, frameOf({ kind: 'forward', to }))),
      mergeMap(({ link: carrier }) => inside$(carrier)),
    )
  const outcomeOf = (attempt: Observable<unknown>): string => {
    let outcome = 'waiting'
    attempt.subscribe({
      next: () => {
        outcome = 'opened'
      },
      error: (cause: unknown) => {
        outcome = String(cause)
      },
    })
    cluster.advanceBy(100)
    return outcome
  }
  return {
    cluster,
    b,
    c,
    mallory,
    accept,
    context,
    connections,
    channel$,
    inside$,
    toRelay$,
    claiming$,
    forwarded$,
    outcomeOf,
  }
}

test("a relay passes on its client's real address, even if the client claims another one in a tunnel", () => {
  const { b, accept, channel$, toRelay$, claiming$, forwarded$, outcomeOf } = startCluster()
  const order$ = (carrier$: Observable<PeerChannel>) => channel$(b.name, 'orders', forwarded$(carrier$, b.name))
  expect(outcomeOf(order$(toRelay$()))).toContain('rejected by the "admit" option')
  expect(outcomeOf(order$(toRelay$(claiming$('c:1'))))).toMatch(/refused|closed/)
  expect(accept).not.toHaveBeenCalled()
})

test("a relay rejects nested tunnels, so one connection can't tie up a chain of relays", () => {
  const { toRelay$, claiming$, outcomeOf } = startCluster()
  const signalled$ = toRelay$(claiming$('mallory:1')).pipe(mergeMap((carrier) => answer$(carrier)))
  expect(outcomeOf(signalled$)).toContain('refused')
})

test.each(['c:7000', 'nobody:7000', 'database:5432'])(
  "a relay doesn't forward to %s, which isn't one of its live peers",
  (to) => {
    const { toRelay$, forwarded$, outcomeOf } = startCluster()
    expect(outcomeOf(forwarded$(toRelay$(), to))).toMatch(/closed/)
  },
)

test("a peer that accepts every relay offer can't make a node open unlimited connections", () => {
  const { cluster, c, mallory, context, connections, channel$, inside$ } = startCluster()
  hostFor(c).openChannels({ service: 'orders', maxFrameBytes: 100, accept: () => ignored })
  // The attacker has no connection limit, and keeps every connection open.
  Object.assign(cluster.network.connectionLimits, { maxInboundConnections: Infinity })
  let taken = 0
  const take = (offer: PeerChannel): void => {
    offer.write(frameOf({ kind: 'open' }))
    channel$(c.name, 'orders', inside$(offer)).subscribe({ next: () => taken++, error: () => undefined })
  }
  context.services.set(relayService, {
    service: relayService,
    maxFrameBytes: 1e5,
    accept: (offer) => ({ ...ignored, received: () => take(offer) }),
  })
  void connections.listen((connection) => new PeerChannel(context).open(() => answer$(connection)))
  mallory.namespace('relay').set('unreachable', [c.name])
  cluster.advanceBy(18_000)
  expect(taken).toBeGreaterThan(100)
  expect(taken).toBeLessThanOrEqual(maxCarriers)
})

test('incomplete frames in all tunnels share one memory limit', () => {
  const { cluster, c, channel$, inside$, toRelay$ } = startCluster()
  const MiB = 1024 * 1024
  const options = { service: 'orders', maxFrameBytes: 61 * MiB, accept: () => ignored }
  hostFor(c).openChannels(options)
  const reported: string[] = []
  c.diagnostics$.subscribe(({ message }) => reported.push(message))
  const incomplete = binaryFrame([Buffer.alloc(60 * MiB)]).subarray(0, -1)
  const startFrame = (): void => {
    const opened$ = (carrier: PeerChannel) =>
      of(carrier.write(frameOf({ kind: 'open' }))).pipe(
        mergeMap(() => channel$(c.name, 'orders', inside$(carrier))),
        tap(() => writeChunks(carrier, incomplete)),
      )
    toRelay$().pipe(mergeMap(opened$)).subscribe()
    cluster.advanceBy(1000)
  }
  for (let i = 0; i < 4; i++) startFrame()
  expect(reported).toEqual([])
  startFrame()
  expect(reported).toEqual([expect.stringContaining('incomplete frames in tunnels are using more than')])
})
