import { map, mergeMap, toArray } from 'rxjs'
import { incomingDeltas } from '../../../../src/gossip/core/replication/incoming-deltas.js'
import { roundAfterJoin, type Rumor, pushRumors, rumorsOfNews } from '../../../../src/gossip/core/replication/rumors.js'
import { Suspicion } from '../../../../src/gossip/core/state/evidence/suspicion.js'
import type { RumorMessage } from '../../../../src/gossip/core/state/messages/message.js'
import type { Replica } from '../../../../src/gossip/core/state/peers/replica.js'
import type { Settings } from '../../../../src/gossip/core/state/settings.js'
import { messageBytes } from '../../../../src/gossip/network/wire/codec.js'
import { inVirtualTime, type VirtualTime } from '../../../support/virtual-time.js'
import { rumor, senderOf } from '../support/scene.js'
import { delta, set } from '../support/make.js'
import { generationAt } from '../support/settings.js'
import { meet, stateWith } from '../support/state.js'

/**
 * Creates a node with peers `a` and `b`, plus `others` more. It pushes each rumor to one peer at a time, with a
 * `rumorDelayMs` of 2.
 */
const node = ({ hot, scheduler }: VirtualTime, settings: Partial<Settings> = {}, others = 0) => {
  const state = stateWith(scheduler, { rumorDelayMs: 2, rumorFanout: 1, ...settings })
  for (const name of ['a', 'b', ...Array.from({ length: others }, (_, i) => `p${i}`)]) meet(state, name)
  /** Starts a rumor about the peers that each letter stands for, and emits the resulting messages. */
  const spread$ = (marbles: string, rest: Pick<Rumor, 'topic' | 'pushes'>, names = (letter: string) => [letter]) => {
    const rumors$ = hot(marbles).pipe(
      mergeMap(names),
      map((name): Rumor => ({ kind: 'rumor', peer: state.peers.get(name)!, ...rest })),
    )
    return pushRumors(rumors$, state, scheduler).pipe(
      map((sent) => ({ ...(sent.message as RumorMessage), to: sent.kind === 'send' ? sent.to.host : '' })),
    )
  }
  return { state, spread$ }
}

const names = map(({ deltas, suspicions = [] }: RumorMessage) =>
  [...deltas, ...suspicions].map(({ name }) => name).join(''),
)

const suspect = (peer: Replica): void => {
  Object.assign(peer.liveness, { suspicion: new Suspicion() })
  peer.liveness.suspicion!.merge(
    { heartbeat: 50, unansweredBy: ['q'], unreachableFrom: [] },
    { awakeMs: 0, monotonicMs: 0, wallMs: 0 },
  )
}

describe('a rumor', () => {
  // prettier-ignore
  it.each<[string, Rumor['topic'], string, string]>([
    ['that is urgent is pushed immediately, and three times in total', 'urgent',
      '-a---------',
      '-a-a-a-----'],
    ['waits for the next scheduled push, and shares its message with other rumors', 'urgent',
      '-ab--------',
      '-a-x-x-b---'],
    ['that is heard again gets three more pushes', 'urgent',
      '-a--a------',
      '-a-a-a-a-a-'],
    ['about a status is buffered first, and repeated at four times the usual interval', 'status',
      '-a------------------',
      '---a-------a-------a'],
    ['about a status is repeated less often when more status rumors are queued', 'status',
      'ab---------------------------------',
      '--x---------------x---------------x'],
  ])('%s', (_, topic, heard, pushed) =>
    inVirtualTime((time) => {
      time.expectObservable(node(time).spread$(heard, { topic }).pipe(names)).toBe(pushed, { a: 'a', b: 'b', x: 'ab' })
    }))

  it("is held while this node's name is contested, and gets all its pushes afterwards", () =>
    inVirtualTime((time) => {
      const heard = '  a----------'
      const settled = '-----s-----'
      const pushed = ' ------a-a-a'
      const { state, spread$ } = node(time)
      state.claim.incumbent = senderOf('me')
      time.hot(settled).subscribe(() => {
        state.claim.incumbent = undefined
      })
      time.expectObservable(spread$(heard, { topic: 'urgent' }).pipe(names)).toBe(pushed)
    }))

  it('is sent at most once per 12 `rumorDelayMs` to other peers with broken links, for writes in a small cluster', () =>
    inVirtualTime((time) => {
      const heard = ' a---a---a---a--------------'
      const pushed = '--b-----------------------b'
      const { state, spread$ } = node(time, { rumorFanout: 3 }, 5)
      for (const name of ['a', 'b']) state.peers.get(name)!.liveness.linkBroke(0)
      time.expectObservable(spread$(heard, { topic: 'bridge', pushes: 1 }).pipe(map(({ to }) => to))).toBe(pushed)
    }))

  it('is sent to at most `rumorFanout` peers for 256 rounds after a link breaks, for writes in a small cluster', () =>
    inVirtualTime((time) => {
      const heard = ' a----- 248ms a--'
      const pushed = '--(aa) 248ms ---'
      const { state, spread$ } = node(time, { rumorFanout: 2, roundIntervalMs: 1 }, 5)
      for (const peer of state.peers.all()) peer.liveness.linkBroke(0)
      time.expectObservable(spread$(heard, { topic: 'bridge', pushes: 1 }).pipe(names)).toBe(pushed)
    }))

  it("is also sent to the two ring successors if it's about a join in a large cluster", () =>
    inVirtualTime((time) => {
      const heard = ' -a----'
      const pushed = '-(r01)'
      const { state, spread$ } = node(time, {}, 40)
      // Fix the random target. If it were a successor, only two messages would be sent.
      Object.assign(state, { random: () => 0 })
      const [first, second] = state.peers.ring.successors.map(({ name }) => name)
      const targets$ = spread$(heard, { topic: 'join', pushes: 1 }).pipe(map(({ to }) => to))
      time.expectObservable(targets$).toBe(pushed, { r: expect.any(String) as string, 0: first, 1: second })
    }))

  it("carries the peer's state as of each push, and only includes values once the peer has left", () =>
    inVirtualTime((time) => {
      const heard = '  a----'
      const changes = '-r-l-'
      const pushed = ' a-r-l'
      const { state, spread$ } = node(time)
      const restarted = { generation: generationAt(1), entries: [set(1, 'k')] }
      time
        .hot(changes, { r: restarted, l: { ...restarted, status: 'left' as const } })
        .subscribe((parts) => meet(state, 'a', parts))
      const told$ = spread$(heard, { topic: 'urgent' }).pipe(
        mergeMap(({ deltas }) => deltas.map((told) => [told.generation, told.senderMaxVersion, told.entries.length])),
      )
      const values = { a: [generationAt(0), 0, 0], r: [generationAt(1), 1, 0], l: [generationAt(1), 1, 1] }
      time.expectObservable(told$).toBe(pushed, values)
    }))
})

describe('suspicions in rumors', () => {
  /** Suspects `count` peers with names of the given length, and returns the messages from one push. */
  const messagesFor = (count: number, nameLength: number, rumorFanout = 1): RumorMessage[] => {
    const suspects = Array.from({ length: count }, (_, i) => `s${i}-`.padEnd(nameLength, 'x'))
    const messages: RumorMessage[] = []
    inVirtualTime((time) => {
      const { state, spread$ } = node(time, { maxMessageBytes: 4096, rumorFanout })
      for (const name of suspects) suspect(meet(state, name))
      spread$('s', { topic: 'status', pushes: 1 }, () => suspects).subscribe((message) => messages.push(message))
    })
    return messages
  }

  it('are split across messages of at most half the size limit', () => {
    const messages = messagesFor(30, 100)
    const told = messages.flatMap(({ suspicions = [] }) => suspicions.map(({ name }) => name))
    expect([told.length, new Set(told).size]).toEqual([30, 30])
    expect(Math.max(...messages.map((message) => messageBytes(message)))).toBeLessThanOrEqual(2048)
  })

  it("are dropped if they're too large for a message on their own", () => expect(messagesFor(1, 2000)).toEqual([]))

  it('go to three peers even if `rumorFanout` is 0', () => expect(messagesFor(1, 5, 0)).toHaveLength(3))
})

test.each([
  ['a large cluster starts an extra round after 12 times `rumorDelayMs`', 40, '24ms j'],
  ["a small cluster doesn't start an extra round", 0, ''],
])('a node that joins %s', (_, others, rounds) =>
  inVirtualTime((time) => {
    time.expectObservable(roundAfterJoin(time.hot('j'), node(time, {}, others).state, time.scheduler)).toBe(rounds)
  }),
)

const written = { name: 'a', entries: [set(1, 'k')] }

test.each<[string, object, number, Partial<Settings>, string[]]>([
  ['spreads a join in a small cluster as urgent', { name: 'new' }, 0, {}, ['urgent']],
  ['spreads a departure in a small cluster as urgent', { name: 'a', status: 'left' }, 0, {}, ['urgent']],
  ['ignores a write in a small cluster with no broken links', written, 0, {}, []],
  ['ignores a write in a large cluster', written, 40, {}, []],
  ["spreads a new peer's write in a large cluster as a join", written, 40, { rumorDelayMs: 20 }, ['join']],
  ['spreads a join in a large cluster with the join topic', { name: 'new' }, 40, {}, ['join']],
  ['spreads a departure in a large cluster as urgent', { name: 'a', status: 'left' }, 40, {}, ['urgent']],
  ['ignores a write if `rumorFanout` is 0', written, 0, { rumorFanout: 0 }, []],
  [
    'spreads a refutation even if `rumorFanout` is 0',
    { name: 'suspect', heartbeat: 51 },
    0,
    { rumorFanout: 0 },
    ['status'],
  ],
  ["doesn't spread a failure that another node declared", { name: 'a', status: 'failed' }, 0, {}, []],
])('rumorsOfNews %s', (_, parts, others, settings, topics) =>
  inVirtualTime((time) => {
    const { state } = node(time, settings, others)
    suspect(meet(state, 'suspect'))
    const merged$ = incomingDeltas(time.hot('24ms m|', { m: rumor('new', { deltas: [delta(parts)] }) }), state)
    const topics$ = rumorsOfNews(merged$, state).pipe(
      map(({ topic }) => topic),
      toArray(),
    )
    time.expectObservable(topics$).toBe('25ms (t|)', { t: topics })
  }),
)
