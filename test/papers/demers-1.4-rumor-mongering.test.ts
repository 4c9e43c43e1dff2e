import { RumorQueue } from '../../src/core/dissemination/rumor-queue.js'

const pauseMs = 20
const repeats = 2
const longestPauseMs = 1000
const timing = { delayMs: pauseMs, pauseMs, maxPauseMs: longestPauseMs }
const rumors = (): RumorQueue => new RumorQueue(timing)

const peer = (name: string, generation = 1024) => ({ name, generation })

/** Pushes all due rumors, and returns the names of their peers. */
const push = (fresh: RumorQueue, nowMs: number): string[] => {
  const names = fresh.takeDue(nowMs).map(({ name }) => name)
  for (const name of names) fresh.pushed(name)
  return names
}

describe('rumor mongering with a counter (Demers et al. 1987, section 1.4): rumors', () => {
  it('wait for a pause that collects further rumors', () => {
    const fresh = rumors()
    expect(fresh.nextPushMs).toBe(Infinity)
    fresh.add(peer('a'), 1000, repeats)
    fresh.add(peer('b'), 1010, repeats)
    expect([fresh.nextPushMs, fresh.takeDue(1019)]).toEqual([1020, []])
    expect(fresh.takeDue(1020).map(({ name }) => name)).toEqual(['a', 'b'])
  })

  it('are pushed a bounded number of times', () => {
    const fresh = rumors()
    fresh.add(peer('a'), 0, repeats)
    expect([push(fresh, 20), push(fresh, 40)]).toEqual([['a'], ['a']])
    expect(fresh.nextPushMs).toBe(Infinity)
    expect(push(fresh, 60)).toEqual([])
  })

  it('restart their count after a new change', () => {
    const fresh = rumors()
    fresh.add(peer('a'), 0, repeats)
    push(fresh, 20)
    fresh.add(peer('a'), 30, repeats)
    expect([40, 60, 80].map((nowMs) => push(fresh, nowMs).length)).toEqual([1, 1, 0])
  })

  it('that did not fit come first next time, and keep their count', () => {
    const fresh = rumors()
    for (const name of ['a', 'b', 'c']) fresh.add(peer(name), 0, repeats)
    const pushed: string[] = []
    for (let nowMs = 20; fresh.nextPushMs < Infinity; nowMs += 20) {
      for (const { name } of fresh.takeDue(nowMs).slice(0, 2)) {
        pushed.push(name)
        fresh.pushed(name)
      }
    }
    expect(pushed).toEqual(['a', 'b', 'c', 'a', 'b', 'c'])
  })

  it('are gathered for longer by a process that is late for its pushes', () => {
    const fresh = rumors()
    fresh.add(peer('a'), 0, repeats)
    push(fresh, 30) // 10 ms late
    expect(fresh.nextPushMs).toBe(30 + 160)
    fresh.add(peer('b'), 60, repeats)
    expect([push(fresh, 80), push(fresh, 190)]).toEqual([[], ['a', 'b']])
    expect(fresh.nextPushMs).toBe(190 + pauseMs) // a punctual push restores the normal pause
  })

  it('wait for at most one round after a very late push', () => {
    const fresh = rumors()
    fresh.add(peer('a'), 0, 1)
    push(fresh, 5000)
    expect(fresh.nextPushMs).toBe(Infinity)
    fresh.add(peer('b'), 5100, 1)
    expect(fresh.nextPushMs).toBe(5000 + longestPauseMs)
  })

  it('wait longer if there are many, up to a limit', () => {
    const pausesFor = (count: number): number => {
      const fresh = new RumorQueue({ ...timing, maxPauses: 10 })
      for (let i = 0; i < count; i++) fresh.add(peer(`p${i}`), 0, repeats)
      push(fresh, pauseMs)
      return fresh.nextPushMs / pauseMs - 1
    }
    expect([1, 2, 3, 1000].map(pausesFor)).toEqual([4, 8, 10, 10])
  })

  it('of a new generation replace those of the old one', () => {
    const fresh = rumors()
    fresh.add(peer('a'), 0, repeats)
    fresh.add(peer('a', 2048), 10, repeats)
    expect(fresh.takeDue(30)).toEqual([peer('a', 2048)])
  })
})
