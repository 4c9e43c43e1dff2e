import { PendingExchanges } from '../../../src/core/anti-entropy/pending-exchanges.js'
import { LocalHealth, PauseDetector } from '../../../src/core/detection/local-health.js'
import type { Delta, Message } from '../../../src/core/state/messages/message.js'
import { makeIdentity, Parts } from '../support/context.js'
import { addressOf, delta, row, set } from '../support/make.js'
import { generationAt } from '../support/settings.js'

/** A pause detector with one heartbeat per second, the last at the given time. By default no evaluation is due. */
const guardFrom = (nowMs: number) => {
  const guard = new PauseDetector({ heartbeatIntervalMs: 1000, evaluationIntervalMs: 500 }, nowMs)
  return {
    input: (atMs: number, evaluationMs = Infinity) => guard.notice(atMs, evaluationMs, false),
    tick: (atMs: number, evaluationMs = Infinity) => guard.notice(atMs, evaluationMs, true),
  }
}

describe('the pause detector', () => {
  it('sees no pause while timers are punctual', () => {
    const { input, tick } = guardFrom(1000)
    expect([1010, 1500, 1501].map((ms) => input(ms))).toEqual([undefined, undefined, undefined])
    expect([tick(2000), tick(3250), tick(4100, 4000), tick(4250), input(5340)]).toEqual(Array(5).fill(undefined))
  })

  it('measures a pause from the time at which a heartbeat or evaluation was due', () => {
    const { input } = guardFrom(0)
    expect(input(1251)).toEqual({ newMs: 251, pausedMs: 251, lateMs: 0 })
    expect(input(60_000)).toEqual({ newMs: 58_749, pausedMs: 58_749, lateMs: 0 })
    expect(guardFrom(0).input(700, 300)).toEqual({ newMs: 400, pausedMs: 400, lateMs: 0 })
  })

  it('detects a pause before the first heartbeat', () => {
    expect(guardFrom(10_000).input(13_000)).toMatchObject({ newMs: 2000 })
  })

  it('reports an overdue heartbeat at the next input, and its total delay when it comes', () => {
    const { input, tick } = guardFrom(0)
    const lapses = Array.from({ length: 23 }, (_, i) => input(1000 + 100 * i))
    expect(lapses.slice(0, 3)).toEqual([undefined, undefined, undefined])
    expect(lapses[3]).toEqual({ newMs: 300, pausedMs: 0, lateMs: 0 })
    expect(lapses.slice(4)).toEqual(Array(19).fill({ newMs: 100, pausedMs: 0, lateMs: 0 }))
    expect(tick(3300)).toEqual({ newMs: 100, pausedMs: 0, lateMs: 2300 })
    expect(tick(4300)).toBeUndefined()
  })

  it('reports an overdue evaluation at the next input, and its total delay when it runs', () => {
    const { input, tick } = guardFrom(0)
    expect(input(400, 250)).toBeUndefined()
    expect(input(600, 250)).toEqual({ newMs: 350, pausedMs: 0, lateMs: 0 })
    expect(tick(900, 250)).toEqual({ newMs: 300, pausedMs: 300, lateMs: 350 })
  })

  it('reports each millisecond of a delay only once', () => {
    const { input, tick } = guardFrom(0)
    expect(tick(10_000)).toEqual({ newMs: 9000, pausedMs: 9000, lateMs: 0 })
    expect(input(13_000)).toEqual({ newMs: 2000, pausedMs: 2000, lateMs: 0 })
    expect(tick(13_100)).toEqual({ newMs: 100, pausedMs: 0, lateMs: 100 })
    expect(tick(13_200, 11_000)).toEqual({ newMs: 100, pausedMs: 0, lateMs: 100 })
    expect(tick(14_200)).toBeUndefined()
  })
})

const envelope = { cluster: 'test', sender: { name: 'p', address: addressOf('p'), generation: generationAt(0) } }
const lease = delta({ entries: [set(1, 'lasting'), set(3, 'lease', 3, 9000), set(4, 'later')] })
const reply = (exchange: number): Message => ({ type: 'reply', ...envelope, exchange, rows: [], deltas: [lease] })
const rumor: Message = { type: 'rumor', ...envelope, deltas: [lease] }

const question = { to: 'p:1', peer: 'p', isProbe: false, sentDigest: undefined }

/** A node that starts an exchange, has a heartbeat at 0, and is then paused. */
const node = () => {
  const parts = new Parts()
  const pending = new PendingExchanges()
  const before = pending.begin({ ...question, sinceMs: 0 })
  const identity = makeIdentity(parts.context)
  const localHealth = new LocalHealth(parts.context, parts.peers, pending, identity)
  const input = (atMs: number, kind: 'heartbeat' | 'message' = 'heartbeat'): void => {
    parts.nowMs = atMs
    localHealth.noticePause(kind, Infinity)
  }
  const believes = (message: Message): readonly Delta[] => {
    const believed = localHealth.trusted(message)
    return 'deltas' in believed ? believed.deltas : []
  }
  const ask = (): number => pending.begin({ ...question, sinceMs: parts.nowMs })
  return { parts, localHealth, pending, identity, input, believes, before, ask }
}

const { heartbeatIntervalMs, evaluationIntervalMs } = new Parts().context.settings
const stoodStillMs = heartbeatIntervalMs + evaluationIntervalMs
const cut = [{ ...lease, toVersion: 2, entries: [set(1, 'lasting')] }]

describe('a node that was paused for longer than a heartbeat interval and an evaluation interval', () => {
  it('cuts deltas before the first expiring entry, for one evaluation interval', () => {
    const { parts, input, believes } = node()
    input(stoodStillMs)
    expect(believes(rumor)).toEqual(cut)
    parts.nowMs = stoodStillMs + evaluationIntervalMs - 1
    expect(believes(rumor)).toEqual(cut)
    parts.nowMs = stoodStillMs + evaluationIntervalMs
    expect(believes(rumor)).toEqual([lease])
  })

  it('accepts expiring entries only in replies to exchanges that began after the pause', () => {
    const { input, believes, before, ask } = node()
    input(stoodStillMs)
    const since = ask()
    expect(believes(reply(before))).toEqual(cut)
    expect(believes(reply(since))).toEqual([lease])
    expect(believes({ ...rumor, type: 'deltas' })).toEqual(cut)
  })

  it('accepts rows and entries that do not expire', () => {
    const { localHealth, input } = node()
    input(stoodStillMs)
    const lasting: Message = { type: 'rumor', ...envelope, deltas: [delta({ entries: [set(1, 'lasting')] })] }
    expect(localHealth.trusted(lasting)).toEqual(lasting)
    const digest: Message = { type: 'digest', ...envelope, exchange: 1, to: 'me:1', complete: true, rows: [row()] }
    expect(localHealth.trusted(digest)).toBe(digest)
  })
})

describe('a node that', () => {
  it('was paused only briefly accepts whole messages', () => {
    const { parts, input, believes } = node()
    input(stoodStillMs - 1)
    expect(parts.diagnostics).toEqual([]) // less than a heartbeat was missed
    expect(believes(rumor)).toEqual([lease])
  })

  it('is late but keeps handling inputs accepts whole messages', () => {
    const { input, believes } = node()
    input(heartbeatIntervalMs)
    input(heartbeatIntervalMs + 1, 'message')
    expect(believes(rumor)).toEqual([lease])
    input(2 * heartbeatIntervalMs)
    input(2 * heartbeatIntervalMs + 1, 'message')
    input(3 * heartbeatIntervalMs + evaluationIntervalMs, 'message') // late, but not paused
    expect(believes(rumor)).toEqual([lease])
  })
})

describe('the duration of a pause', () => {
  const pauseMs = 30_000

  it('extends the timeouts of pending exchanges', () => {
    const { input, pending } = node()
    input(pauseMs)
    expect(pending.mark('isLate', heartbeatIntervalMs + 1, pauseMs)).toEqual([])
    expect(pending.mark('isLate', heartbeatIntervalMs, pauseMs)).toHaveLength(1)
  })

  it('does not count towards watching another process with the same name', () => {
    const { parts, identity, input } = node()
    const elsewhere = addressOf('elsewhere')
    identity.heard(delta({ name: 'me', generation: parts.own.generation + 1, address: elsewhere }))
    input(pauseMs)
    expect(identity.tick()).toEqual(elsewhere)
    expect(parts.own.generation).toBe(generationAt(0))
  })

  it('is reported, as is the delay of an overloaded process', () => {
    const { parts, input } = node()
    input(pauseMs)
    expect(parts.diagnostics.map(({ message }) => message)).toEqual([expect.stringContaining('paused for 29000 ms')])
    const startMs = pauseMs + heartbeatIntervalMs
    for (let ms = 100; ms <= 5000; ms += 100) input(startMs + ms, 'message')
    input(startMs + 5000)
    expect(parts.diagnostics.slice(1).map(({ kind }) => kind)).toEqual(['own-pause'])
    expect(parts.diagnostics.at(-1)?.message).toContain('are late by 5000 ms')
  })
})

test('a pause is discounted once, however many inputs follow it', () => {
  const { parts, input } = node()
  parts.meet('p')
  input(10_000, 'message')
  const shift = jest.spyOn(parts.peers, 'shiftArrivals')
  input(10_000, 'message')
  expect(shift).not.toHaveBeenCalled()
  input(10_100, 'message')
  expect(shift.mock.calls).toEqual([[100, 10_100]])
})
