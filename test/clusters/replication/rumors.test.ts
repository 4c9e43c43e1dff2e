import { filter, map, merge } from 'rxjs'
import type { Delta, Message } from '../../../src/core/protocol/message.js'
import { delta, deltasFrom, entry, heard, rumorFrom } from '../../support/messages.js'
import { nodeA, play, set } from '../../support/node.js'
import { inVirtualTime } from '../../support/virtual-time.js'

// Another node introduces these peers, so they cause no rumor.
const introduced = (...names: string[]) => heard(deltasFrom('x', ...names.map((name) => delta(name, 1))))
const load = entry('load', 1, 0.5)
const writes = { v: set('load', 0.5), w: set('role', 'api'), x: set('load', 0.9), y: set('load', 1) }
const toB = (...deltas: Delta[]) => ({ to: 'b:9000', message: rumorFrom('a', ...deltas) })
const announcement = (name: string, version: number): Delta =>
  delta(name, 1, [], { fromVersion: version, toVersion: version, senderMaxVersion: version })
const once = { rumorFanout: 3, rumorDelayMs: 4, rumorRepeats: 0 }

describe('a node that writes', () => {
  test('pushes the write at once, and then announces it `rumorRepeats` times', () =>
    inVirtualTime((time) => {
      const received = time.hot('n------------------', { n: introduced('b') })
      const commands = time.hot('-v-----------------', writes)
      const sends = '            -p---a---a---a-----'
      const { sends$ } = play(time, nodeA({ ...once, rumorRepeats: 3 }), { received, commands })
      time.expectObservable(sends$).toBe(sends, { p: toB(delta('a', 1, [load])), a: toB(announcement('a', 1)) })
    }))

  test('collects further writes for `rumorDelayMs`, and sends each once', () =>
    inVirtualTime((time) => {
      const received = time.hot('n----------', { n: introduced('b') })
      const commands = time.hot('-v-wx------', writes)
      const sends = '            -p---q-----'
      const q = toB(delta('a', 1, [entry('role', 2, 'api'), entry('load', 3, 0.9)], { fromVersion: 1 }))
      const { sends$ } = play(time, nodeA(once), { received, commands })
      time.expectObservable(sends$).toBe(sends, { p: toB(delta('a', 1, [load])), q })
    }))

  test('never sends a value that it overwrites before it returns to the event loop', () =>
    inVirtualTime((time) => {
      const received = time.hot('n-------', { n: introduced('b') })
      const commands = time.hot('-(xy)---', writes)
      const { sends$ } = play(time, nodeA(once), { received, commands })
      time.expectObservable(sends$).toBe('-p------', { p: toB(delta('a', 1, [entry('load', 2, 1)])) })
    }))

  test('does not push an equal value', () =>
    inVirtualTime((time) => {
      const received = time.hot('n------------', { n: introduced('b') })
      const commands = time.hot('-v------v----', writes)
      const { sends$ } = play(time, nodeA(once), { received, commands })
      time.expectObservable(sends$).toBe('-p-----------', { p: toB(delta('a', 1, [load])) })
    }))

  test('only announces writes that exceed the window of the peer, at growing intervals', () =>
    inVirtualTime((time) => {
      const received = time.hot('n------------------', { n: introduced('b') })
      const commands = time.hot('-l-----------------', { l: set('large', 'x'.repeat(20_000)) })
      const sends = '            -a---a-------a-----'
      const { sends$ } = play(time, nodeA({ ...once, rumorRepeats: 3 }), { received, commands })
      time.expectObservable(sends$).toBe(sends, { a: toB(announcement('a', 1)) })
    }))

  test('loses no push if its timer fires early', () =>
    inVirtualTime((time) => {
      // a monotonic clock that runs a twentieth slower than the timers: due at 4.95, which the timer takes for 5
      const slow = () => 0.95 * time.scheduler.now()
      const received = time.hot('n---------', { n: introduced('b') })
      const commands = time.hot('-vx-------', writes)
      const { sends$ } = play(time, nodeA(once), { received, commands }, slow)
      time.expectObservable(sends$.pipe(map(() => 'p'))).toBe('-p----p---')
    }))
})

describe('a node that gets a write of a peer', () => {
  const ofC = heard(rumorFrom('c', delta('c', 1, [load])))
  const relay = { ...once, rumorRepeats: 1, rumorFanout: 1 }

  test('announces its version once in a small cluster, after `rumorDelayMs` and not to the writer', () =>
    inVirtualTime((time) => {
      const received = time.hot('nc-----c------', { n: introduced('b', 'c'), c: ofC })
      const { sends$ } = play(time, nodeA({ ...relay, rumorFanout: 3 }), { received })
      time.expectObservable(sends$).toBe('-----a--------', { a: toB(announcement('c', 1)) })
    }))

  test('announces its version at once in a large cluster', () =>
    inVirtualTime((time) => {
      const received = time.hot('nc-----c------', { n: introduced('b', 'c', 'd', 'e', 'f'), c: ofC })
      const messages$ = play(time, nodeA(relay), { received }).sends$.pipe(
        map(({ message }) => message),
        filter(({ type }) => type === 'rumor'),
      )
      time.expectObservable(messages$).toBe('-a------------', { a: rumorFrom('a', announcement('c', 1)) })
    }))

  test('announces nothing if an exchange with a third node has brought the write', () =>
    inVirtualTime((time) => {
      const received = time.hot('nc-------', {
        n: introduced('b', 'c'),
        c: heard(deltasFrom('b', delta('c', 1, [load]))),
      })
      time.expectObservable(play(time, nodeA(relay), { received }).sends$).toBe('---------')
    }))
})

describe('a node that hears of writes that it lacks', () => {
  const from = (sender: string, version: number) => heard(rumorFrom(sender, announcement('c', version)))
  const answer = (sender: string, pull: number, version: number, senderMaxVersion = version) =>
    heard({ ...deltasFrom(sender, delta('c', 1, [entry('load', version, 1)], { senderMaxVersion })), pull })
  const show = ({ to, message }: { to: string; message: Message }): string =>
    message.type === 'pull' ? `${to}: ${message.windowBytes} bytes after v${message.rows[0]?.maxVersion}` : message.type

  /** Expects these messages within the time of the diagram. Without a measured round trip, a pull is overdue after 3 ms. */
  const expectPulls = (inputs: string, values: object, pulls: string, expected: Record<string, string>) =>
    inVirtualTime((time) => {
      const received = time.hot(inputs, { n: introduced('b', 'c', 'd'), ...values })
      const { sends$, replies$ } = play(time, nodeA(), { received })
      time.expectObservable(merge(sends$, replies$).pipe(map(show)), `^ ${inputs.length - 1}ms !`).toBe(pulls, expected)
    })

  test('pulls them once, over the connection of the first announcement', () =>
    expectPulls('nbdr------', { b: from('b', 7), d: from('d', 7), r: answer('b', 1, 7) }, '-p--------', {
      p: 'b:40000: 16384 bytes after v0',
    }))

  test('pulls the rest of a cut answer at once, with a larger window', () =>
    expectPulls('nbrs------', { b: from('b', 7), r: answer('b', 1, 3, 7), s: answer('b', 2, 7) }, '-pq-------', {
      p: 'b:40000: 16384 bytes after v0',
      q: 'b:40000: 32768 bytes after v3',
    }))

  test('repeats an unanswered pull with smaller windows', () =>
    expectPulls('nb------r-----', { b: from('b', 7), r: answer('b', 3, 7) }, '-p--q--r------', {
      p: 'b:40000: 16384 bytes after v0',
      q: 'b:40000: 8192 bytes after v0',
      r: 'b:40000: 4096 bytes after v0',
    }))

  test('turns to a node with fewer writes if the first one does not answer', () =>
    expectPulls('nb---d--r-----', { b: from('b', 7), d: from('d', 5), r: answer('d', 3, 5) }, '-p--q--r------', {
      p: 'b:40000: 16384 bytes after v0',
      q: 'b:40000: 8192 bytes after v0',
      r: 'd:40000: 16384 bytes after v0',
    }))

  test('leaves them to anti-entropy if no pull is answered for 2 s', () =>
    inVirtualTime((time) => {
      const received = time.hot('nb', { n: introduced('b', 'c'), b: from('b', 7) })
      let lastMs = 0
      play(time, nodeA(), { received }).replies$.subscribe(() => (lastMs = time.scheduler.now()))
      time.flush()
      expect(lastMs).toBeGreaterThan(1500)
      expect(lastMs).toBeLessThan(2000)
    }))
})
