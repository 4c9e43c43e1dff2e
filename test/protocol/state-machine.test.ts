// These tests import only what users can import.
import { right } from 'fp-ts/lib/Either.js'
import { ConfigError } from 'grapevine-rx'
import {
  type Command,
  createStateMachine,
  type Effect,
  effectsOf,
  gossipRounds,
  heartbeatTicks,
  type Incoming,
  type Message,
  protocol,
} from 'grapevine-rx/protocol'
import { delay, map, NEVER, type Observable, Subject, timer } from 'rxjs'
import { TestScheduler } from 'rxjs/testing'

let scheduler: TestScheduler
beforeEach(() => (scheduler = new TestScheduler((actual, expected) => expect(actual).toEqual(expected))))

const clock = () => ({ monotonicMs: scheduler.now(), wallMs: Date.UTC(2026, 0) + scheduler.now() })
const random = () => 0.5

/** Runs ada and bob for ten seconds, 1 ms apart. Returns the effects of bob. */
const bobWatching = (
  commands$: Observable<Command>,
  crash$: Observable<unknown> = timer(10_000),
): Observable<Effect> => {
  const inboxes = { ada: new Subject<Incoming>(), bob: new Subject<Incoming>() }
  type Host = keyof typeof inboxes
  const send = (from: Host, to: Host, message: Message): void =>
    inboxes[to].next({ from: `${from}:9000`, content: right(message), reply: (answer) => send(to, from, answer) })

  const run = (host: Host, other: Host, sources: { commands$?: Observable<Command>; stop$: Observable<unknown> }) => {
    const machine = createStateMachine(
      { cluster: 'test', name: host, host, port: 9000, seeds: `${other}:9000` },
      clock,
      random,
    )
    const rounds$ = gossipRounds({ roundIntervalMs: 1000, roundJitterMs: 0 }, random)
    const received$ = inboxes[host].pipe(delay(1))
    const effects$ = protocol(machine, { ...sources, rounds$, heartbeats$: heartbeatTicks(1000), received$ }, clock)
    effectsOf(effects$, 'send').subscribe(({ message }) => send(host, other, message))
    effectsOf(effects$, 'reply').subscribe(({ channel, message }) => channel.reply(message))
    return effects$
  }
  run('ada', 'bob', { commands$, stop$: crash$ })
  return run('bob', 'ada', { stop$: timer(10_000) })
}

test('a write reaches the peer after one hop, and expires there', () => {
  scheduler.run(({ hot, expectObservable }) => {
    const commands = '2500ms w'
    const updates = ' 2501ms s 999ms e 6498ms |'
    const effects$ = bobWatching(
      hot<Command>(commands, { w: { kind: 'set', key: 'load', value: 1, expiresInMs: 1000 } }),
    )
    const updates$ = effectsOf(effects$, 'update').pipe(map(({ update }) => [update.peer, update.kind, update.value]))
    expectObservable(updates$).toBe(updates, { s: ['ada', 'set', 1], e: ['ada', 'expired', undefined] })
  })
})

test('a peer that falls silent is reported as failed', () => {
  scheduler.run(({ hot, expectObservable }) => {
    const crash = ' 2500ms x'
    const events = '2ms j 8997ms f 999ms |'
    const events$ = effectsOf(bobWatching(NEVER, hot(crash)), 'membership').pipe(map(({ event }) => event.kind))
    expectObservable(events$).toBe(events, { j: 'joined', f: 'failed' })
  })
})

test('a state machine takes a write without streams, and says when the value expires', () => {
  const machine = createStateMachine({ cluster: 'test', port: 9000, tuning: { rumorFanout: 0 } }, clock)
  const effects = machine.step(
    { kind: 'command', command: { kind: 'set', key: 'load', value: 1, expiresInMs: 50 } },
    clock(),
  )
  expect(effects).toEqual([{ kind: 'own-update', key: 'load' }])
  expect([machine.name, machine.nextWakeMs]).toEqual(['127.0.0.1:9000', 50])
})

test.each<[object, string]>([
  [{ port: 0 }, 'must be a number from 1 to 65535'],
  [{ port: '9000-9001' }, 'must be a number from 1 to 65535'],
  [{ fanout: 2 }, 'use "tuning.fanout"'],
  [{ encryptionKeys: ['plain'] }, 'no option "encryptionKeys"'],
  [{ seeds: NEVER }, 'must be a fixed list'],
])('createStateMachine refuses %j', (options, message) => {
  const create = () => createStateMachine({ cluster: 'test', port: 9000, ...options }, clock)
  expect(create).toThrow(ConfigError)
  expect(create).toThrow(message)
})
