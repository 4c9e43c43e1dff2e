import { Subject } from 'rxjs'
import { TaskQueue } from '../../src/lib/task-queue.js'

test("TaskQueue delivers a subscriber's writes to other subscribers in order, after the write that caused them", () => {
  const queue = new TaskQueue(() => undefined)
  const written = new Subject<number>()
  const write = (value: number): void => queue.run(() => written.next(value))
  const seen: number[] = []
  written.subscribe((value) => {
    if (value === 1) for (const next of [2, 3]) write(next)
    if (value === 2) write(4)
  })
  written.subscribe((value) => seen.push(value))
  write(1)
  expect(seen).toEqual([1, 2, 3, 4])
})

test('TaskQueue reports a task that throws, and still runs later tasks', () => {
  const log: string[] = []
  const queue = new TaskQueue((cause) => log.push(String(cause)))
  queue.run(() => {
    queue.run(() => log.push('later'))
    throw new Error('broken')
  })
  expect([log, queue.isBusy]).toEqual([['Error: broken', 'later'], false])
})
