import { concat, ignoreElements, interval, map, merge, type Observable, take, tap, timer } from 'rxjs'
import { NodeScheduler } from '../../../src/lib/pure/node-scheduler.js'
import { inVirtualTime } from '../../support/virtual-time.js'
import { at } from '../../gossip/core/support/settings.js'

const toleranceMs = 2

/**
 * Asserts that a stream on a `NodeScheduler` matches the `expected` marbles. In `inputs`, `w` wakes the node and `i` is
 * any other input.
 */
const expectOn = (streamOn: (node: NodeScheduler) => Observable<unknown>, inputs: string, expected: string): void =>
  inVirtualTime(({ hot, scheduler, expectObservable }) => {
    const node = new NodeScheduler(at(0), toleranceMs)
    const steps$ = hot(inputs).pipe(
      tap((input) => {
        node.moveTo(at(scheduler.now()))
        if (input === 'w') node.runDue()
      }),
    )
    expectObservable(merge(streamOn(node), steps$.pipe(ignoreElements()))).toBe(expected)
  })

const after = (delayMs: number, value: string, node: NodeScheduler) => timer(delayMs, node).pipe(map(() => value))

describe('NodeScheduler', () => {
  it("runs a timer on the first wake-up after it's due, and not on other inputs", () => {
    const inputs = '  --wiw-w'
    const expected = '----a--'
    expectOn((node) => after(3, 'a', node), inputs, expected)
  })

  it('runs timers in the order they were set, and zero-delay timers within the same wake-up', () => {
    const inputs = '  ---w    '
    const expected = '---(abc)'
    expectOn((node) => merge(concat(after(3, 'a', node), after(0, 'c', node)), after(3, 'b', node)), inputs, expected)
  })

  it('loses no time if a wake-up is late but within the tolerance', () => {
    const inputs = '  -----w-ww'
    const expected = '-----a--b'
    expectOn((node) => merge(after(3, 'a', node), after(8, 'b', node)), inputs, expected)
  })

  it('stops its clock during a pause, so later timers keep their spacing', () => {
    const inputs = '  ------------wwwww'
    const expected = '------------a--b-'
    expectOn((node) => merge(after(3, 'a', node), after(8, 'b', node)), inputs, expected)
  })

  it("doesn't let an interval drift when its ticks are late", () => {
    const inputs = '  -----w--www-w'
    const expected = '-----x--x---x'
    expectOn((node) => interval(4, node).pipe(map(() => 'x')), inputs, expected)
  })

  it("doesn't catch up on an interval's missed ticks", () => {
    const inputs = '  ---w--------wwwwwww'
    const expected = '---0--------12--3--'
    expectOn(
      (node) =>
        interval(3, node).pipe(
          take(4),
          map((tick) => String(tick)),
        ),
      inputs,
      expected,
    )
  })

  it("doesn't report a time before a timer's deadline when a rounding error wakes it early", () => {
    const node = new NodeScheduler(at(0), toleranceMs)
    const times: number[] = []
    timer(3, node).subscribe(() => times.push(node.now()))
    node.moveTo(at(2.9999))
    node.runDue()
    node.moveTo(at(2.99995))
    expect([...times, node.now()]).toEqual([3, 3])
  })

  it('reports how much time it lost, and when the next uncancelled timer is due', () => {
    const node = new NodeScheduler(at(0), toleranceMs)
    const [first, second] = [3, 8].map((delayMs) => timer(delayMs, node).subscribe())
    const lostMs = node.lostMsAt(at(12))
    node.moveTo(at(12))
    expect([lostMs, node.now(), node.monotonicMs, node.dueMs]).toEqual([7, 5, 12, 10])
    first!.unsubscribe()
    expect(node.dueMs).toBe(15)
    second!.unsubscribe()
    expect([node.dueMs, node.lostMsAt(at(1000))]).toEqual([Infinity, 0])
  })
})
