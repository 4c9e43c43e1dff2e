import { Subject } from 'rxjs'
import { TaskQueue } from '../../src/lib/task-queue.js'

test('a second subscriber sees the writes of the first after their cause, and in their order', () => {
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

test('a task that throws is reported, and the later tasks still run', () => {
  const log: string[] = []
  const queue = new TaskQueue((cause) => log.push(String(cause)))
  queue.run(() => {
    queue.run(() => log.push('later'))
    throw new Error('broken')
  })
  expect([log, queue.isBusy]).toEqual([['Error: broken', 'later'], false])
})
