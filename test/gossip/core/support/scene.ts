import { auditTime, buffer, connect, filter, map, mergeMap, type Observable, share, Subject } from 'rxjs'
import { TestScheduler } from 'rxjs/testing'
import { filterMap } from '../../../../src/lib/pure/operators.js'
import type { Random } from '../../../../src/lib/pure/random.js'
import { GossipNode } from '../../../../src/gossip/core/node.js'
import { type Arrival, incomingDeltas } from '../../../../src/gossip/core/replication/incoming-deltas.js'
import {
  type ExchangeAnswer,
  askThrough,
  exchangeOver,
  type Outcome,
  type Request,
} from '../../../../src/gossip/core/rounds/exchange.js'
import type { Effect } from '../../../../src/gossip/core/state/journal.js'
import type * as Wire from '../../../../src/gossip/core/state/messages/message.js'
import { MutableReplica, type Replica } from '../../../../src/gossip/core/state/peers/replica.js'
import { seededRandom } from '../../../../src/lib/random.js'
import { jsonSizes } from '../../../../src/gossip/network/wire/peer-state.js'
import { inVirtualTime, type VirtualTime } from '../../../support/virtual-time.js'
import { addressOf } from './make.js'
import { at, generationAt, testSettings } from './settings.js'
import { meet, stateOn } from './state.js'

export const origin = { from: '10.0.0.9:1234', reply: (): void => undefined }
export const senderOf = (name: string): Wire.Sender => ({ name, address: addressOf(name), generation: generationAt(0) })

const messageOf =
  <M extends Wire.Message>(defaults: Omit<M, 'cluster' | 'sender'>) =>
  (from: string, parts: Partial<M> = {}) => ({
    message: { cluster: 'test', sender: senderOf(from), ...defaults, ...parts } as M,
    origin,
  })

/** Builders for incoming messages. Each takes the sender's name and any fields to override. */
export const rumor = messageOf<Wire.RumorMessage>({ type: 'rumor', deltas: [] })
export const reply = messageOf<Wire.ReplyMessage>({ type: 'reply', exchange: 1, rows: [], deltas: [] })
export const digest = messageOf<Wire.DigestMessage>({
  type: 'digest',
  exchange: 1,
  to: 'me:1',
  complete: true,
  rows: [],
})
export const deltas = messageOf<Wire.DeltasMessage>({ type: 'deltas', deltas: [] })
export const pull = messageOf<Wire.PullMessage>({ type: 'pull', pull: 1, windowBytes: 16_384, rows: [] })
export const refusal = messageOf<Wire.RefusalMessage>({
  type: 'refusal',
  reason: 'cluster',
  expected: 'x',
  received: 'test',
})

/** Builds a suspicion about peer `p`. Each letter in `unansweredBy` and `unreachableFrom` names one reporter. */
export const suspicion = (unansweredBy: string, unreachableFrom = '', heartbeat = 50): Wire.SuspicionReport => ({
  ...{ name: 'p', generation: generationAt(0), heartbeat },
  ...{ unansweredBy: unansweredBy.split(''), unreachableFrom: unreachableFrom.split('') },
})

/** Builds an anti-entropy request to a peer. */
export const requestTo = (peer: Replica): Request => ({
  purpose: 'peer',
  to: peer.address,
  peer,
  digest: { complete: true, rows: [] },
})

/** Maps marble letters to the answers that a host can give. */
const answersOf = (host: string): Record<string, ExchangeAnswer> => ({
  r: { kind: 'replied', ...reply(host) },
  j: { kind: 'replied', ...reply(host, { isJoining: true }) },
  o: { kind: 'replied', ...reply('other') },
  x: { kind: 'refused', ...refusal(host) },
  u: { kind: 'unreachable', detail: 'refused' },
  e: { kind: 'echoed' },
  n: { kind: 'unsent' },
})

const sceneOf = ({ scheduler, hot, cold, expectObservable }: VirtualTime) => {
  const state = stateOn(scheduler)
  const effects$ = new Subject<Effect>()
  state.journal.emit = (effect) => effects$.next(effect)
  return {
    state,
    scheduler,
    hot,
    effects$,
    diagnostics$: effects$.pipe(filterMap((effect) => (effect.kind === 'diagnostic' ? effect.diagnostic : undefined))),
    /** Adds peers with these names. */
    peers: <Names extends string>(...names: readonly Names[]) =>
      Object.fromEntries(names.map((name) => [name, meet(state, name)])) as Record<Names, Replica>,
    /** Calls each action when its letter appears in the marble diagram. */
    act: (marbles: string, actions: Record<string, () => unknown>) => hot(marbles, actions).subscribe((act) => act()),
    /** Merges each message when its letter appears in the marble diagram. */
    receive: (marbles: string, arrivals: Record<string, Arrival>) =>
      incomingDeltas(hot(marbles, arrivals), state).pipe(share()),
    /**
     * Runs real exchanges against fake hosts, which answer according to their marble diagrams. Hosts without a diagram
     * never answer. `asked$` emits each request's host.
     */
    network: (marbles: Record<string, string> = {}, more: Record<string, ExchangeAnswer> = {}) => {
      const requests = new Subject<Request>()
      const outcomes$ = new Subject<Outcome>()
      const answer$ = ({ to: { host } }: Request) => cold(marbles[host] ?? '', { ...answersOf(host), ...more })
      requests.pipe(mergeMap(exchangeOver((_, request) => answer$(request), state, scheduler))).subscribe(outcomes$)
      const asked$ = requests.pipe(map(({ to }) => to.host))
      return { ask: askThrough(requests, outcomes$), requests, outcomes$, asked$ }
    },
    /** Emits the number of values that the source emitted at each point in time. */
    counts: (source$: Observable<unknown>) =>
      source$.pipe(
        connect((values$) => values$.pipe(buffer(values$.pipe(auditTime(0, scheduler))))),
        map(({ length }) => length),
        filter((count) => count > 0),
      ),
    /**
     * Asserts that a stream matches a marble diagram, and unsubscribes where the diagram ends. Replicas are compared by
     * name.
     */
    see: (actual$: Observable<unknown>, marbles: string, values?: Record<string, unknown>): void => {
      const named$ = actual$.pipe(map((value) => (value instanceof MutableReplica ? value.name : value)))
      expectObservable(named$, `${'-'.repeat(marbles.trim().length)}!`).toBe(marbles, values)
    },
  }
}

export type Scene = ReturnType<typeof sceneOf>

/** Runs a marble test for the node `me`. Each frame lasts `frameMs`, so that realistic timeouts fit on one line. */
export const inFramesOf = (frameMs: number, draw: (scene: Scene) => void): void =>
  inVirtualTime((time) => {
    // eslint-disable-next-line @typescript-eslint/no-deprecated -- RxJS 7 has no other way to set the length of a frame
    TestScheduler.frameTimeFactor = frameMs // `run` restores this afterwards
    draw(sceneOf(time))
  })

/** Creates a full node named `me`, started at time 0. */
export const nodeOf = (random: Random = seededRandom(1), seeds: readonly string[] = []): GossipNode =>
  new GossipNode(
    { settings: testSettings, sizes: jsonSizes, random },
    { ...senderOf('me'), seeds: seeds.map(addressOf) },
    at(0),
  )

/** Matches an object with these properties. */
export const like = (properties: object): unknown => expect.objectContaining(properties)

/** Matches a diagnostic by kind and, optionally, by message. */
export const report = (kind: string, text: RegExp = /./): unknown =>
  like({ kind, message: expect.stringMatching(text) as unknown })
