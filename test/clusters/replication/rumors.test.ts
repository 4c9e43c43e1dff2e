import type { Delta } from '../../../src/core/protocol/message.js'
import { delta, deltasFrom, digestFrom, entry, heard, rumorFrom, replyFrom, row } from '../../support/messages.js'
import { nodeA, play, set } from '../../support/node.js'
import { inVirtualTime } from '../../support/virtual-time.js'

// b was introduced by another node, so it causes no rumor.
const known = heard(deltasFrom('x', delta('b', 1)))
const load = entry('load', 1, 0.5)
const role = entry('role', 2, 'api')
const writes = { v: set('load', 0.5), w: set('role', 'api') }
const toB = (...deltas: Delta[]) => ({ to: 'b:9000', message: rumorFrom('a', ...deltas) })

describe('with rumors,', () => {
  test('a write is pushed `rumorRepeats` times, each after `rumorDelayMs`', () =>
    inVirtualTime((time) => {
      const options = { rumorFanout: 3, rumorDelayMs: 4, rumorRepeats: 3 }
      const received = time.hot('n------------------', { n: known })
      const commands = time.hot('-v-----------------', writes)
      const sends = '            -----p---p---p-----'
      const { sends$ } = play(time, nodeA(options), { received, commands })
      time.expectObservable(sends$).toBe(sends, { p: toB(delta('a', 1, [load])) })
    }))

  test('writes within `rumorDelayMs` share one push', () =>
    inVirtualTime((time) => {
      const options = { rumorFanout: 3, rumorDelayMs: 4, rumorRepeats: 1 }
      const received = time.hot('n----------', { n: known })
      const commands = time.hot('-v-w-------', writes)
      const sends = '            -----p-----'
      const { sends$ } = play(time, nodeA(options), { received, commands })
      time.expectObservable(sends$).toBe(sends, { p: toB(delta('a', 1, [load, role])) })
    }))

  // a due push waits until the application returns to the event loop
  test('a value that is overwritten synchronously is never sent, even if a push is due', () =>
    inVirtualTime((time) => {
      const options = { rumorFanout: 3, rumorDelayMs: 4, rumorRepeats: 1 }
      const received = time.hot('n----------', { n: known })
      const commands = time.hot('-v---(xy)--', { ...writes, x: set('load', 0.9), y: set('load', 1) })
      const sends = '            -----p-----'
      const { sends$ } = play(time, nodeA(options), { received, commands })
      time.expectObservable(sends$).toBe(sends, { p: toB(delta('a', 1, [entry('load', 3, 1)])) })
    }))

  test('an equal value is not pushed', () =>
    inVirtualTime((time) => {
      const options = { rumorFanout: 3, rumorDelayMs: 4, rumorRepeats: 1 }
      const received = time.hot('n------------', { n: known })
      const commands = time.hot('-v------v----', writes)
      const sends = '            -----p-------'
      const { sends$ } = play(time, nodeA(options), { received, commands })
      time.expectObservable(sends$).toBe(sends, { p: toB(delta('a', 1, [load])) })
    }))

  test('a node forwards a new write, and does not forward a known one', () =>
    inVirtualTime((time) => {
      const options = { rumorFanout: 3, rumorDelayMs: 4, rumorRepeats: 1, random: () => 0 }
      const ofC = delta('c', 1, [load])
      const received = time.hot('nc-----c------', { n: known, c: heard(rumorFrom('b', ofC)) })
      const sends = '            -----(pq)-----'
      const { sends$ } = play(time, nodeA(options), { received })
      time.expectObservable(sends$).toBe(sends, { p: { ...toB(ofC), to: 'c:9000' }, q: toB(ofC) })
    }))

  test('deltas from anti-entropy are not pushed', () =>
    inVirtualTime((time) => {
      const received = time.hot('nc-------', { n: known, c: heard(deltasFrom('b', delta('c', 1, [load]))) })
      const sends = '            ---------'
      const { sends$ } = play(time, nodeA({ rumorFanout: 3, rumorDelayMs: 4 }), { received })
      time.expectObservable(sends$).toBe(sends)
    }))

  test('a gap causes one immediate request to the sender', () =>
    inVirtualTime((time) => {
      const beyond = (name: string, version: number) =>
        heard(rumorFrom(name, delta('c', 2, [entry('load', version, 1)], { fromVersion: version - 1 })))
      const digest = { exchange: 1, to: 'b:9000', complete: false, rows: [row('a', 1), row('c', 2, { maxVersion: 1 })] }
      const missing = heard(replyFrom('b', { deltas: [delta('c', 2, [entry('load', 8, 1)], { fromVersion: 1 })] }))
      const received = time.hot('nc--x-y---z---w--', {
        n: known,
        c: heard(deltasFrom('x', delta('c', 1, [load]))),
        x: beyond('b', 7),
        y: beyond('d', 8),
        z: missing,
        w: beyond('b', 9),
      })
      const sends = '            ----d------------'
      const node = nodeA({ probeTimeoutMs: 10 })
      const { sends$ } = play(time, node, { received })
      time.expectObservable(sends$).toBe(sends, { d: { to: 'b:9000', message: digestFrom('a', digest) } })
      time.flush()
      expect(node.peers.get('c')?.maxVersion).toBe(9)
    }))

  test('pushes are one millisecond apart if `rumorDelayMs` is 1', () =>
    inVirtualTime((time) => {
      const options = { rumorFanout: 3, rumorDelayMs: 1, rumorRepeats: 3 }
      const received = time.hot('n-------', { n: known })
      const commands = time.hot('--v-----', writes)
      const sends = '            ---ppp--'
      const { sends$ } = play(time, nodeA(options), { received, commands })
      time.expectObservable(sends$).toBe(sends, { p: toB(delta('a', 1, [load])) })
    }))

  test('a push is not lost if its timer fires early', () =>
    inVirtualTime((time) => {
      // a monotonic clock that runs a twentieth slower than the timers: due at 4.95, which the timer takes for 5
      const slow = () => 0.95 * time.scheduler.now()
      const options = { rumorFanout: 3, rumorDelayMs: 4, rumorRepeats: 1 }
      const received = time.hot('n---------', { n: known })
      const commands = time.hot('-v--------', writes)
      const sends = '            ------p---'
      const { sends$ } = play(time, nodeA(options), { received, commands }, slow)
      time.expectObservable(sends$).toBe(sends, { p: toB(delta('a', 1, [load])) })
    }))
})
