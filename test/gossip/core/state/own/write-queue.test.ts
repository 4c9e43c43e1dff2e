import * as fc from 'fast-check'
import { WriteQueue } from '../../../../../src/gossip/core/state/own/write-queue.js'

const write = (key: string, value: number) => ({ key, value, deadlineMs: Infinity, bytes: 10 })

const drained = (queue: WriteQueue): unknown[] => {
  const taken: unknown[] = []
  for (let next = queue.take(); next !== undefined; next = queue.take()) taken.push([next.key, next.value])
  return taken
}

describe('WriteQueue', () => {
  it('keeps only the latest write for a key, in the position of the first', () => {
    const queue = new WriteQueue()
    queue.put(write('a', 1), undefined)
    queue.put(write('b', 2), undefined)
    queue.put(write('a', 3), undefined)
    expect([queue.size, queue.get('a')?.value]).toEqual([2, 3])
    expect(drained(queue)).toEqual([
      ['a', 3],
      ['b', 2],
    ])
    expect(queue.size).toBe(0)
  })

  it('prioritizes the keys whose published value expires soonest', () => {
    const queue = new WriteQueue()
    queue.put(write('new', 1), undefined)
    queue.put(write('lasting', 2), Infinity)
    queue.put(write('late', 3), 9000)
    queue.put(write('soon', 4), 5000)
    expect(drained(queue).map((taken) => (taken as [string])[0])).toEqual(['soon', 'late', 'new', 'lasting'])
  })

  it("doesn't starve other keys while some are constantly renewed", () => {
    const queue = new WriteQueue()
    for (let i = 0; i < 3; i++) queue.put(write(`lasting ${i}`, i), undefined)
    const taken: string[] = []
    for (let i = 0; i < 20; i++) {
      for (const key of ['a', 'b']) queue.put(write(key, i), i + 5)
      taken.push(queue.take()!.key)
    }
    expect(taken.filter((key) => key.startsWith('lasting'))).toEqual(['lasting 0', 'lasting 1', 'lasting 2'])
    expect(taken.slice(0, 3)).not.toContain('lasting 0') // values that expire soon come first
  })

  it('dequeues 200,000 writes in less than four times the CPU time it took to enqueue them [slow]', () => {
    const queue = new WriteQueue()
    const cpuUs = (step: (i: number) => unknown): number => {
      const before = process.cpuUsage()
      for (let i = 0; i < 200_000; i++) step(i)
      return process.cpuUsage(before).user
    }
    const addingUs = cpuUs((i) => queue.put(write(`k${i}`, i), undefined))
    expect(cpuUs(() => queue.take())).toBeLessThan(4 * addingUs)
  })

  it('removes a dropped key', () => {
    const queue = new WriteQueue()
    queue.put(write('a', 1), 5000)
    queue.drop('a')
    queue.drop('never there')
    queue.put(write('a', 2), undefined)
    expect(drained(queue)).toEqual([['a', 2]])
  })

  it('keeps its order after many keys are dropped', () => {
    const queue = new WriteQueue()
    for (const [key, until] of Object.entries({ late: 900, soon: 100 })) queue.put(write(key, 1), until)
    for (let i = 0; i < 100; i++) {
      queue.put(write(`k${i}`, i), 500)
      queue.drop(`k${i}`)
    }
    queue.put(write('between', 1), 300)
    expect(drained(queue).map((taken) => (taken as [string])[0])).toEqual(['soon', 'between', 'late'])
  })

  it("returns each key's latest write exactly once, for any sequence of operations", async () => {
    const step = fc.record({
      key: fc.constantFrom('a', 'b', 'c', 'd'),
      until: fc.constantFrom(undefined, 10, 20),
      take: fc.boolean(),
    })
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 50 }), (steps) => {
        const queue = new WriteQueue()
        const model = new Map<string, number>()
        const takeOne = (): void => {
          const taken = queue.take()
          expect(taken === undefined).toBe(model.size === 0)
          if (taken === undefined) return
          expect(taken.value).toBe(model.get(taken.key))
          model.delete(taken.key)
        }
        for (const [i, { key, until, take }] of steps.entries()) {
          queue.put(write(key, i), until)
          model.set(key, i)
          if (take) takeOne()
          expect(queue.size).toBe(model.size)
        }
        while (model.size > 0) takeOne()
        expect(queue.take()).toBeUndefined()
      }),
    )
  })
})
