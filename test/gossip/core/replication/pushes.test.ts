import { distinctUntilChanged, filter, map, merge, mergeWith, NEVER, observeOn, share, take, tap, timer } from 'rxjs'
import { answerPulls } from '../../../../src/gossip/core/replication/answers.js'
import { incomingDeltas } from '../../../../src/gossip/core/replication/incoming-deltas.js'
import { pushLocalWrites } from '../../../../src/gossip/core/replication/pushes.js'
import { throttleWrites } from '../../../../src/gossip/core/replication/throttling.js'
import type { DeltasMessage, RumorMessage } from '../../../../src/gossip/core/state/messages/message.js'
import type { Outgoing } from '../../../../src/gossip/core/state/routing.js'
import type { Settings } from '../../../../src/gossip/core/state/settings.js'
import { inVirtualTime, type VirtualTime } from '../../../support/virtual-time.js'
import { digest, pull, senderOf } from '../support/scene.js'
import { row } from '../support/make.js'
import { meet, stateWith } from '../support/state.js'

interface Setup {
  /**
   * A marble diagram in which each letter writes that key: 100 bytes if it's lowercase, and 6,000 if it's uppercase. A
   * target starts with 16,384 bytes of credit.
   */
  readonly writes: string
  /** A marble diagram in which each digit is a pull from `p0`, asking for the writes after that version. */
  readonly pulls?: string
  /** Like `pulls`, but each digit is a digest in which `p0` says that it has that version. */
  readonly digests?: string
  readonly windowBytes?: number
  readonly peers?: number
  readonly settings?: Partial<Settings>
}

/** Creates a node that buffers its writes for at most 4 ms. `sent$` emits its pushes and its answers to pulls. */
const writer = (
  { hot, scheduler }: VirtualTime,
  { writes, pulls = '', digests = '', windowBytes = 16_384, peers = 1, settings }: Setup,
) => {
  const state = stateWith(scheduler, { rumorDelayMs: 4, ...settings })
  const { name, generation } = state.own
  for (let i = 0; i < peers; i++) meet(state, `p${i}`)
  const writes$ = hot(writes).pipe(
    tap((key) => state.writes.write({ key, value: 1, deadlineMs: Infinity, bytes: /[A-Z]/.test(key) ? 6000 : 100 })),
  )
  const pulls$ = hot(pulls).pipe(
    map((version) => pull('p0', { windowBytes, rows: [row({ name, generation, maxVersion: Number(version) })] })),
  )
  const digests$ = hot(digests).pipe(
    map((version) => digest('p0', { rows: [row({ name, generation, maxVersion: Number(version) })] })),
  )
  const answers$ = answerPulls(incomingDeltas(merge(pulls$, digests$), state), state, scheduler).pipe(share())
  // A real node also runs a step after each timer, so add one step per millisecond.
  const steps$ = merge(writes$, answers$, timer(0, 1, scheduler).pipe(observeOn(scheduler), take(50)))
  return {
    state,
    sent$: merge(answers$, throttleWrites(answers$, state, scheduler), pushLocalWrites(steps$, state, scheduler)).pipe(
      mergeWith(NEVER),
    ),
  }
}

/** Returns the keys in a message, or the announced version if it has no entries. */
const contentOf = (sent: Outgoing): string => {
  const { entries, senderMaxVersion } = (sent.message as RumorMessage).deltas[0]!
  const content = entries.map(({ key }) => key).join('') || `version ${senderMaxVersion}`
  return sent.kind === 'reply' ? `answer ${content}` : content
}

// Legend for the marble diagrams below, in which each frame lasts 1 ms:
// - `writes`: each letter writes that key. Uppercase keys have large values, and a target's first credit covers two.
// - `pulls`: each digit is a pull for the writes after that version.
// - `pushed`: each character is one message. Unless the test maps it to something else, a letter is a push of that key,
//   and a digit announces that version without its writes.

describe('pushLocalWrites', () => {
  // Each row gives the number of peers, the writes, and the pushes to the first peer. x carries both b and c.
  // prettier-ignore
  it.each([
    ['sends each write immediately, and only once', 1,
      '-abc--d-------e',
      '-abc--d-------e'],
    ['pushes less often when there are more peers, buffering the writes in between', 3,
      '-abc--d-------e',
      '-a--x--d------e'],
    ['buffers writes for at most `rumorDelayMs`', 30,
      '-abc--d-------e',
      '-a---x---d----e'],
  ])('%s', (_, peers, writes, pushed) =>
    inVirtualTime((time) => {
      const toFirstPeer$ = writer(time, { writes, peers }).sent$.pipe(filter((sent) => 'to' in sent && sent.to.host === 'p0'))
      time.expectObservable(toFirstPeer$.pipe(map(contentOf))).toBe(pushed, { a: 'a', b: 'b', c: 'c', x: 'bc', d: 'd', e: 'e' })
    }))

  it('sends the writes from one event loop turn in a single message to each peer of a small cluster', () =>
    inVirtualTime((time) => {
      const writes = '-(ab)'
      const pushed = '-(01)'
      const sent$ = writer(time, { writes, peers: 2 }).sent$.pipe(
        map((sent) => ['to' in sent && sent.to.host, contentOf(sent)]),
      )
      time.expectObservable(sent$).toBe(pushed, { 0: ['p0', 'ab'], 1: ['p1', 'ab'] })
    }))

  it("only pushes to the node's children in a large cluster", () =>
    inVirtualTime((time) => {
      const writes = '-a         '
      const pushed = '-(aaaaaaaa)'
      time.expectObservable(writer(time, { writes, peers: 33 }).sent$.pipe(map(contentOf))).toBe(pushed)
    }))

  it('sends nothing if `rumorFanout` is 0', () =>
    inVirtualTime((time) =>
      time.expectObservable(writer(time, { writes: '-a', settings: { rumorFanout: 0 } }).sent$).toBe(''),
    ))

  it("holds writes while the node's name is contested, and sends them once that's resolved", () =>
    inVirtualTime((time) => {
      const writes = ' -a----b---'
      const settled = '-------s--'
      const pushed = ' -------x--'
      const { state, sent$ } = writer(time, { writes })
      state.claim.incumbent = senderOf('me')
      time.hot(settled).subscribe(() => {
        state.claim.incumbent = undefined
      })
      time.expectObservable(sent$.pipe(map(contentOf))).toBe(pushed, { x: 'ab' })
    }))
})

describe('a push target that has run out of credit', () => {
  const contents = { A: 'A', B: 'B', E: 'E', 3: 'version 3', 4: 'version 4', 5: 'version 5', 6: 'version 6' }

  it('only gets announcements, which back off but eventually report the latest version', () =>
    inVirtualTime((time) => {
      const writes = 'A----B----C----d----e----f-------------'
      const pushed = 'A----B----3----4-------5---------------6'
      time.expectObservable(writer(time, { writes }).sent$.pipe(map(contentOf))).toBe(pushed, contents)
    }))

  it('hears about new writes soon after a delayed pull, even if it never pulls again', () =>
    inVirtualTime((time) => {
      const writes = 'A----B----C----d----e----------f'
      const pulls = ' -------------------------0------'
      const pushed = 'A----B----3----4-------5-a-----6'
      const { sent$ } = writer(time, { writes, pulls, windowBytes: 7000 })
      time.expectObservable(sent$.pipe(map(contentOf))).toBe(pushed, { ...contents, a: 'answer A' })
    }))

  // prettier-ignore
  it.each([
    ['hears about the next write at once if it has caught up without pulling',
      '-------------------------5--------------',
      'A----B----3----4-------5---6------------'],
    ['keeps its backoff while its digests lack a write that was announced',
      '-------------------------4--------------',
      'A----B----3----4-------5---------------6'],
  ])('%s', (_, digests, pushed) =>
    inVirtualTime((time) => {
      const writes = 'A----B----C----d----e------f------------'
      time.expectObservable(writer(time, { writes, digests }).sent$.pipe(map(contentOf))).toBe(pushed, contents)
    }))

  it('gets new credit and a reset backoff when it pulls the writes', () =>
    inVirtualTime((time) => {
      const writes = 'A----B----C----d----E----F'
      const pulls = ' -----------------2--------'
      const pushed = 'A----B----3----4-c--E----6'
      const { sent$ } = writer(time, { writes, pulls })
      time.expectObservable(sent$.pipe(map(contentOf))).toBe(pushed, { ...contents, c: 'answer Cd' })
    }))

  it('gets at least one write per pull, no matter how small its window is', () =>
    inVirtualTime((time) => {
      const writes = '(ABC)---'
      const pulls = ' -0-1----'
      const pushed = '3a-b----'
      const { sent$ } = writer(time, { writes, pulls, windowBytes: 1024 })
      time.expectObservable(sent$.pipe(map(contentOf))).toBe(pushed, { ...contents, a: 'answer A', b: 'answer B' })
    }))
})

describe('the answer to a pull', () => {
  // Each row gives the window, the answer's messages, and the keys in c. a and b have `hasMore` set, and c and y don't.
  // prettier-ignore
  it.each([
    ['spans several messages if the window allows, one per event loop turn', 60_000, '-abc', 'EF'],
    ['stops when the window is full, leaving the peer to pull the rest', 32_000, '-ay-', ''],
  ])('%s', (_, windowBytes, answered, last) =>
    inVirtualTime((time) => {
      const { sent$ } = writer(time, { writes: '(ABCDEF)', pulls: '-0', windowBytes, settings: { maxMessageBytes: 16_384 } })
      const answers$ = sent$.pipe(
        filter((sent) => sent.kind === 'reply'),
        map((sent) => contentOf(sent) + ((sent.message as DeltasMessage).hasMore ? ' and more' : '')),
      )
      time.expectObservable(answers$).toBe(answered, { a: 'answer AB and more', b: 'answer CD and more', c: `answer ${last}`, y: 'answer CD' })
    }))
})

test('after congestion, a node publishes 1,000 queued writes per event loop turn', () =>
  inVirtualTime((time) => {
    const { state, sent$ } = writer(time, { writes: '', pulls: '-0' })
    state.writes.limitPerSecond = 1
    for (let i = 0; i < 2500; i++) state.writes.write({ key: `k${i}`, value: 1, deadlineMs: Infinity, bytes: 20_000 })
    sent$.subscribe()
    const waiting$ = timer(0, 1, time.scheduler).pipe(
      observeOn(time.scheduler),
      map(() => state.writes.pressure.waitingKeys),
      take(4),
    )
    time.expectObservable(waiting$).toBe('abc(d|)', { a: 2500, b: 1499, c: 499, d: 0 })
  }))

// A round takes 8 ms, and each pull fetches one write. A target that is silent for 10 ms counts as having stopped
// pulling. Each row gives the number of peers, then marbles for the writes, the pulls, and the number of queued keys.
describe('throttleWrites', () => {
  // prettier-ignore
  it.each([
    ['queues writes after a round of truncated answers, and releases them when the target stops pulling', 1,
      '(ABCDEFGH)--x-y---------',
      '-0-1-2-3-4--------------',
      '0-----------1-2----0----'],
    ['releases writes one window ahead of the pulls until the target catches up', 1,
      '(ABCDEFG)-XY------------',
      '-0-1-2-3-4---5-6-7-8----',
      '0---------12---1-0------'],
    ["doesn't queue writes for a target that pulls for less than a round", 1,
      '(ABCDEFGH)--x-y---------',
      '---0-1-2-3--------------',
      '0-----------------------'],
    ["doesn't queue writes when only one of two targets is slow", 2,
      '(ABCDEFGH)--x-y---------',
      '-0-1-2-3-4--------------',
      '0-----------------------'],
  ])('%s', (_, peers, writes, pulls, waiting) =>
    inVirtualTime((time) => {
      const settings = { roundIntervalMs: 8, exchangeTimeoutMs: 10 }
      const { state, sent$ } = writer(time, { writes, pulls, windowBytes: 7000, peers, settings })
      sent$.subscribe()
      const waiting$ = timer(0, 1, time.scheduler).pipe(
        observeOn(time.scheduler), // sample after everything else in this millisecond
        map(() => String(state.writes.pressure.waitingKeys)),
        distinctUntilChanged(),
      )
      time.expectObservable(waiting$, `^ ${waiting.length}ms !`).toBe(waiting)
    }))
})
