import * as fc from 'fast-check'
import { VirtualTimeScheduler } from 'rxjs'
import { Deadlines } from '../../../src/features/messages/calls/deadlines.js'

test("each item expires exactly once and on time, unless it's cancelled first", async () => {
  const item = fc.record({
    addedMs: fc.nat(30),
    delayMs: fc.constantFrom(0, 10, 20),
    cancelsAfterMs: fc.option(fc.constantFrom(5, 15, 25), { nil: undefined }),
  })
  await fc.assert(
    fc.property(fc.array(item), (items) => {
      const scheduler = new VirtualTimeScheduler()
      const expiredMs = items.map((): number[] => [])
      const deadlines = new Deadlines<number>(scheduler, (index) => expiredMs[index]!.push(scheduler.now()))
      for (const [index, { addedMs, delayMs, cancelsAfterMs }] of items.entries()) {
        scheduler.schedule(() => deadlines.add(index, delayMs), addedMs)
        if (cancelsAfterMs !== undefined)
          scheduler.schedule(() => deadlines.cancel(index, delayMs), addedMs + cancelsAfterMs)
      }
      scheduler.flush()
      const expected = items.map(({ addedMs, delayMs, cancelsAfterMs = Infinity }) =>
        cancelsAfterMs < delayMs ? [] : [addedMs + delayMs],
      )
      expect(expiredMs).toEqual(expected)
    }),
  )
})

test('items with the same delay share one timer, which is cancelled along with the last item', () => {
  const scheduler = new VirtualTimeScheduler()
  const deadlines = new Deadlines<string>(scheduler, () => undefined)
  for (const item of ['a', 'b']) deadlines.add(item, 10)
  expect(scheduler.actions).toHaveLength(1)
  for (const item of ['a', 'b']) deadlines.cancel(item, 10)
  expect(scheduler.actions).toHaveLength(0)
})
