import { VirtualScheduler } from 'grapevine-rx/testing'
import type { SchedulerLike } from 'rxjs'
import { FeedQueue } from '../../../src/gossip/feed/feed-queue.js'

/**
 * Creates a queue in virtual time, with tasks that block for a given duration. `turns` has one string per event loop
 * turn, made up of the one-letter names of the tasks that ran in it.
 */
const start = () => {
  const virtual = new VirtualScheduler()
  const turns: string[] = []
  let blockedMs = 0
  const nowMs = (): number => virtual.now() + blockedMs
  const block = (ms: number): void => {
    blockedMs += ms
  }
  const hooks = { beforeTurn: (): void => undefined }
  const schedule = (work: () => void, delayMs?: number) =>
    virtual.schedule(() => {
      turns.push('')
      hooks.beforeTurn()
      work()
    }, delayMs)
  const queue = new FeedQueue({ now: nowMs, schedule } as SchedulerLike, () => ({ monotonicMs: nowMs(), wallMs: 0 }))
  const task = (name: string, takesMs: number) => (): void => {
    turns.push(`${turns.pop() ?? ''}${name}`)
    block(takesMs)
  }
  const tasks = (count: number, name: string, takesMs: number) =>
    Array.from({ length: count }, () => task(name, takesMs))
  const advanceBy = (ms: number) => virtual.advanceByAsync(ms)
  return { queue, turns, hooks, task, tasks, block, advanceBy }
}

test("FeedQueue runs each task after its own delay, and keeps a task's place if it's added again", async () => {
  const { queue, turns, task, advanceBy } = start()
  const first = task('a', 0)
  queue.add('changes', first)
  await advanceBy(1)
  queue.add('changes', task('b', 0))
  queue.add('changes', first)
  await advanceBy(99)
  expect(turns).toEqual(['a'])
  await advanceBy(1)
  expect(turns).toEqual(['a', 'b'])
})

test('FeedQueue keeps running other tasks after one throws', async () => {
  const { queue, turns, task, advanceBy } = start()
  queue.add('changes', () => {
    throw new Error('a broken teardown')
  })
  queue.add('changes', task('a', 0))
  await expect(advanceBy(100)).rejects.toThrow('a broken teardown')
  await advanceBy(1)
  expect(turns.join('')).toBe('a')
})

test('FeedQueue cancels its timer when the last task is deleted', async () => {
  const { queue, turns, task, advanceBy } = start()
  const only = task('a', 0)
  queue.add('keepAlive', only)
  queue.delete(only)
  await advanceBy(20_000)
  expect(turns).toEqual([])
})

test.each([
  { hostMs: 0, turnMs: 2 },
  { hostMs: 50, turnMs: 50 },
  { hostMs: 900, turnMs: 100 },
])(
  'when the application blocks for $hostMs ms per turn, FeedQueue works for $turnMs ms per turn',
  async ({ hostMs, turnMs }) => {
    const { queue, turns, hooks, tasks, block, advanceBy } = start()
    hooks.beforeTurn = () => block(hostMs)
    for (const task of tasks(3 * turnMs, 'c', 1)) queue.add('changes', task)
    await advanceBy(200)
    expect(turns.map(({ length }) => length)).toEqual([turnMs, turnMs, turnMs])
  },
)

test("FeedQueue doesn't make keep-alives wait behind slow changes", async () => {
  const { queue, turns, tasks, advanceBy } = start()
  for (const task of tasks(11, 'k', 1)) queue.add('keepAlive', task)
  await advanceBy(9900)
  for (const task of tasks(4, 'c', 10)) queue.add('changes', task)
  await advanceBy(200)
  // One string per turn: `c` is a change (10 ms), and `k` is a keep-alive (1 ms).
  expect(turns).toEqual(['ck', 'ckkkkk', 'ckkkkk', 'c'])
})

test('FeedQueue runs up to 20 ms of snapshots per second immediately, and defers the rest to later turns', async () => {
  const { queue, turns, task, tasks, advanceBy } = start()
  for (const snapshot of tasks(4, 's', 10)) queue.admit(snapshot)
  // One string per turn: each `s` is a snapshot (10 ms).
  expect(turns).toEqual(['ss'])
  await advanceBy(1000)
  expect(turns.splice(0)).toEqual(['ss', 's', 's'])
  queue.admit(task('s', 10))
  expect(turns).toEqual(['s'])
})

test('if a client connects on every turn, FeedQueue alternates between yielding and working for 50 ms', async () => {
  const { queue, turns, hooks, tasks, block, advanceBy } = start()
  const waiting = tasks(13, 's', 20)
  const accept = (): void => {
    block(10)
    for (const snapshot of waiting.splice(0, 1)) queue.admit(snapshot)
  }
  accept()
  accept()
  hooks.beforeTurn = accept
  await advanceBy(1)
  // Commas separate turns, and each `s` is a snapshot (20 ms). In an empty turn, the queue yields while the server
  // accepts a client (10 ms). The last two snapshots run without yielding, because no more clients are connecting.
  expect(turns.slice(1, 14).join()).toBe('s,,,,,sss,,,,,sss,s,s')
})

test("FeedQueue doesn't start a snapshot while 16 others are unfinished", async () => {
  const { queue, task, advanceBy } = start()
  const counts = { begun: 0, finished: 0, mostUnfinished: 0 }
  const sendPart = (number: number): void => {
    task('s', 20)()
    if (number === 1) counts.begun += 1
    counts.mostUnfinished = Math.max(counts.mostUnfinished, counts.begun - counts.finished)
    if (number === 10) counts.finished += 1
    else queue.add('restOfSnapshot', () => sendPart(number + 1))
  }
  for (let page = 0; page < 30; page++) queue.admit(() => sendPart(1))
  await advanceBy(1)
  expect(counts).toEqual({ begun: 30, finished: 30, mostUnfinished: 16 })
})
