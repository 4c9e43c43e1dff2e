import { QueuedWrites } from '../../src/api/running.js'

const queued = (...writes: [string, number | undefined][]): QueuedWrites => {
  const queue = new QueuedWrites()
  for (const [key, value] of writes) queue.put(key, value)
  return queue
}

describe('queued writes', () => {
  test('return the latest value of each key until the queue is empty', () => {
    const queue = queued(['a', 1], ['b', 1], ['a', undefined])
    expect([queue.get('a')?.value, queue.get('b')?.value, queue.get('c')]).toEqual([undefined, 1, undefined])
    queue.taken()
    queue.taken()
    expect(queue.get('a')).toBeDefined()
    queue.taken()
    expect([queue.get('a'), queue.size]).toEqual([undefined, 0])
  })

  test('count each new key once, and subtract the deleted ones', () => {
    const queue = queued(['a', 1], ['a', 2], ['b', 1], ['b', undefined], ['c', undefined], ['held', 1])
    const held = new Set(['held'])
    const has = (key: string) => held.has(key)
    expect([queue.addedKeys(has), queue.size]).toEqual([1, 4])
    queue.taken()
    held.add('a')
    expect(queue.addedKeys(has)).toBe(0)
    queue.put('held', undefined)
    expect(queue.addedKeys(has)).toBe(-1)
  })
})
