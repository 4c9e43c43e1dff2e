// The shared map's guarantees, as properties of generated histories. `mutants.slow.test.ts` shows that each can fail.
import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import { interval, takeUntil, tap, timer } from 'rxjs'
import { createMessages } from '../../../../src/features/messages/index.js'
import { createPresence } from '../../../../src/features/presence/index.js'
import { createSharedMap, ReplicationError } from '../../../../src/features/shared-map/index.js'
import { LifecycleError } from '../../../../src/gossip/index.js'
import { SimulatedDeployment } from '../../../support/simulated-deployment.js'

const between = (min: number, max: number): fc.Arbitrary<number> => fc.noBias(fc.integer({ min, max }))
const network = { seed: between(1, 1_000_000), latencyMs: fc.constantFrom(1, 10, 40) }

const deploy = ({ seed, latencyMs }: { readonly seed: number; readonly latencyMs: number }) =>
  new SimulatedDeployment(
    ({ gossip }) => ({
      gossip,
      map: createSharedMap(gossip, 'orders'),
      messages: createMessages(gossip),
      presence: createPresence(gossip),
    }),
    { seed, link: { latencyMs }, createsAppFirst: true },
  )

const refused = Symbol('refused')

const orRefused = <T>(call: () => T): T | typeof refused => {
  try {
    return call()
  } catch (error) {
    if (error instanceof LifecycleError) return refused
    throw error
  }
}

/** A timer, a message subscriber and a handover all write while their node leaves. */
const lateWrites = fc.property(
  fc.record({
    ...network,
    peers: fc.constantFrom(['b'], ['b', 'c']),
    periodMs: between(5, 50),
    handoverMs: between(0, 400),
    fault: fc.constantFrom('none', 'none', 'pause', 'partition'),
    faultAtMs: between(0, 600),
    timeoutMs: fc.constantFrom(0, 2000, 25_000, 25_000),
  }),
  async (history) => {
    const { peers, periodMs, handoverMs, fault, faultAtMs, timeoutMs } = history
    const deployment = deploy(history)
    const { cluster } = deployment
    deployment.startAll(['a', ...peers], 4000)
    const a = deployment.on('a')
    const b = deployment.on('b')
    const accepted: string[] = []
    const refusals: string[] = []
    const write = (key: string): void =>
      void (orRefused(() => a.map.set(key, true)) === refused ? refusals : accepted).push(key)
    const messages = { sent: 0, received: 0, lost: 0 }
    a.messages.of$<number>('order').subscribe(({ value }) => {
      messages.received += 1
      write(`message-${value}`)
    })
    b.messages.lost$.subscribe(() => {
      messages.lost += 1
    })
    const ticks$ = interval(periodMs, cluster.scheduler).pipe(takeUntil(timer(1500, cluster.scheduler)))
    ticks$.subscribe((tick) => {
      write(`timer-${tick}`)
      b.messages.send(a.gossip.name, 'order', messages.sent++)
    })
    const handover$ = timer(handoverMs, cluster.scheduler).pipe(tap(() => write('handover')))
    a.gossip.delayLeave('state', handover$, { isHandover: true })

    const left = a.gossip.leave({ timeoutMs })
    cluster.advanceBy(faultAtMs)
    if (fault === 'pause') cluster.pause(peers.at(-1)!)
    if (fault === 'partition') cluster.network.partition(['a'])
    cluster.advanceBy(3000)
    if (fault === 'pause') cluster.resume(peers.at(-1)!)
    cluster.network.heal()
    await cluster.settle(left)
    cluster.advanceBy(3000)

    const lost = accepted.filter((key) => peers.every((peer) => deployment.on(peer).map.get(key) === undefined))
    const isHealthy = fault === 'none' && timeoutMs > 0
    const isTold = deployment.diagnosticsOf('not-handed-over').length > 0
    assert.ok(lost.length === 0 || (isTold && !isHealthy), `accepted writes were lost: ${lost.join()}`)
    assert.ok(
      refusals.every((key) => key.startsWith('timer')),
      `a subscriber or handover was refused: ${refusals.join()}`,
    )
    assert.equal(deployment.diagnosticsOf('write-refused').length, Math.min(1, refusals.length), 'reported refusals')
    if (isHealthy) assert.ok(messages.received + messages.lost >= messages.sent, 'a message vanished unreported')
  },
)

/** A process keeps confirming writes while the other holders come, go and become unreachable. */
const confirmations = fc.property(
  fc.record({
    ...network,
    steps: fc.array(
      fc.record({
        action: fc.constantFrom('isolate', 'isolate', 'heal', 'crash', 'leave', 'switch off'),
        peer: fc.constantFrom('b', 'c'),
        waitMs: between(0, 12_000),
      }),
      { minLength: 1, maxLength: 3 },
    ),
  }),
  async (history) => {
    const deployment = deploy(history)
    const { cluster } = deployment
    for (const host of ['a', 'b', 'c']) deployment.start(host, undefined, { machine: host })
    cluster.advanceBy(4000)
    const { map } = deployment.on('a')
    for (const [index, { action, peer, waitMs }] of history.steps.entries()) {
      const isRunning = cluster.names.includes(peer)
      if (action === 'isolate') cluster.network.partition(['a'])
      if (action === 'heal') cluster.network.heal()
      if (action === 'crash' && isRunning) deployment.crash(peer)
      if (action === 'leave' && isRunning) await deployment.leave(peer)
      if (action === 'switch off' && isRunning) deployment.switchOff(peer)
      cluster.advanceBy(waitMs)
      const key = `write-${index}`
      map.set(key, true)
      const check = (): void => {
        const hasCopy = ['b', 'c'].some((host) => deployment.on(host).map.get(key) === true)
        assert.ok(hasCopy || cluster.names.length === 1, `only the writer has the confirmed ${key}`)
      }
      const allowFailure = (error: unknown): void => assert.ok(error instanceof ReplicationError)
      await cluster.settle(map.replicated({ timeoutMs: 3000 }).then(check, allowFailure))
    }
  },
)

/** New processes read all the time, while the only holder becomes unreachable at a random point in their copy. */
const earlyReads = fc.property(
  fc.record({ ...network, cutAtMs: between(0, 2500), cutMs: between(0, 15_000), secondAtMs: between(0, 15_000) }),
  async (history) => {
    const { latencyMs, cutAtMs, cutMs, secondAtMs } = history
    const deployment = deploy(history)
    const { cluster } = deployment
    const holder = deployment.start('a')
    const keys = Array.from({ length: 200 }, (_, i) => `key-${i}`)
    for (const key of keys) holder.map.set(key, 'x'.repeat(1000))
    holder.presence.track('lobby', 'ada', {})
    cluster.advanceBy(4000)
    cluster.network.setLinks({ latencyMs, bytesPerSecond: 100_000 })

    const sizesAtReady = new Map<string, number>()
    const start = (host: string, seed: string): void => {
      const { map } = deployment.start(host, undefined, { seeds: [seed] })
      map.value$('key-0').subscribe(() => sizesAtReady.set(host, sizesAtReady.get(host) ?? map.entries().size))
    }
    const check = (host: string): void => {
      const { gossip, map, presence } = deployment.on(host)
      // A process that was cut off before any entry arrived can't tell the holder from a machine that's gone.
      if (sizesAtReady.get(host) === 0 && cutMs > 3000) return
      assert.equal(sizesAtReady.get(host) ?? keys.length, keys.length, `${host} became ready with part of the map`)
      assert.notEqual(
        orRefused(() => map.get('key-7')),
        undefined,
        `${host} says that a key is unset`,
      )
      assert.ok([refused, keys.length].includes(orRefused(() => map.entries().size)), `${host} lists part of the map`)
      const isOnline = orRefused(() => presence.list('lobby').has('ada'))
      // Presence only lists live peers, so stop checking it once the holder can have been declared failed.
      if (elapsedMs < cutAtMs || cutMs < 3000) assert.notEqual(isOnline, false, `${host} says that a user is offline`)
      if (gossip.status === 'ready')
        assert.ok(map.isReady && isOnline !== refused, `${host} is ready but refuses reads`)
    }
    let elapsedMs = 0
    start('b', 'a')
    timer(cutAtMs, cluster.scheduler).subscribe(() => cluster.network.partition(['a']))
    timer(cutAtMs + cutMs, cluster.scheduler).subscribe(() => cluster.network.heal())
    timer(secondAtMs, cluster.scheduler).subscribe(() => start('c', 'b'))
    while (sizesAtReady.size < 2) {
      assert.ok(elapsedMs < 90_000, 'a map never became ready')
      for (const host of cluster.names) if (host !== 'a') check(host)
      await cluster.advanceByAsync(50)
      elapsedMs += 50
    }
    for (const host of ['b', 'c']) check(host)
  },
)

export const properties = {
  'a leaving node hands over every write that it accepts, or reports the loss': lateWrites,
  'replicated() never confirms the only copy while another holder is running': confirmations,
  'neither a map nor presence claims that something is absent before it has loaded': earlyReads,
} as Record<string, fc.Property<[unknown]>>
