import { Seeds } from '../../../../src/core/state/peers/seeds.js'
import { addressOf } from '../../support/make.js'

const firstBackoffMs = 250
const make = (names: readonly string[], isAlive?: (peer: string) => boolean): Seeds => {
  const seeds = new Seeds(firstBackoffMs, 4000, isAlive)
  seeds.replace(names.map(addressOf), 0)
  return seeds
}
const named = (name: string) => ({ name, address: addressOf(name) })

/** The time and host of each attempt while no seed answers, at least 100 ms apart. */
const attempts = (seeds: Seeds, untilMs: number): [number, string][] => {
  const asked: [number, string][] = []
  for (let nowMs = 0; nowMs <= untilMs; nowMs = Math.max(nowMs + 100, seeds.backoffEndsMs)) {
    const seed = seeds.pick(() => 0, nowMs)
    if (seed === undefined) break
    asked.push([nowMs, seed.host])
    seeds.asked(`${seed.host}:1`, nowMs)
  }
  return asked
}

describe('seeds', () => {
  it('are asked in turn, each before any of them is asked again', () => {
    const asked = attempts(make(['a', 'b', 'c', 'd']), 350)
    expect(asked).toEqual([
      [0, 'a'],
      [100, 'b'],
      [200, 'c'],
      [300, 'd'],
    ])
  })

  it('are retried without end, with an exponential backoff up to a limit', () => {
    const times = attempts(make(['a']), 20_000).map(([ms]) => ms)
    expect(times).toEqual([0, 250, 750, 1750, 3750, 7750, 11_750, 15_750, 19_750])
  })

  it('can be asked again at once when they answer', () => {
    const seeds = make(['a'])
    for (const ms of [0, 250, 750]) seeds.asked('a:1', ms)
    expect(seeds.pick(() => 0, 800)).toBeUndefined()
    seeds.answered('a:1', named('other'))
    expect(seeds.pick(() => 0, 800)).toEqual(addressOf('a'))
    seeds.asked('a:1', 800)
    expect(seeds.pick(() => 0, 800 + firstBackoffMs)).toEqual(addressOf('a'))
  })

  it('are skipped while their address belongs to a live peer', () => {
    const alive = new Set(['a', 'b'])
    const seeds = make(['a', 'service'], (peer) => alive.has(peer))
    seeds.answered('a:1', named('a'))
    seeds.answered('service:1', named('b'))
    expect(seeds.pick(() => 0, 0)).toEqual(addressOf('service'))
    seeds.asked('service:1', 0)
    expect(seeds.pick(() => 0, 0)).toBeUndefined()
    alive.delete('a')
    expect(seeds.pick(() => 0, 0)).toEqual(addressOf('a'))
  })

  it('that lead to this node itself are asked again within 2 s, however often that happens', () => {
    const seeds = make(['service'])
    const times: number[] = []
    for (let nowMs = 0; nowMs < 10_000; nowMs = seeds.backoffEndsMs) {
      times.push(nowMs)
      seeds.asked('service:1', nowMs)
      expect(seeds.recordSelf('service:1')).toBe(nowMs === 0)
    }
    expect(times).toEqual([0, 250, 750, 1750, 3750, 5750, 7750, 9750])
  })

  it('are reported once per outage, after 10 s of silence', () => {
    const seeds = make(['a'])
    const failedAt = (...times: number[]): boolean[] =>
      times.map((atMs) => {
        seeds.asked('a:1', atMs)
        return seeds.failed('a:1', 'silent')
      })
    expect(failedAt(0, 9000, 10_000, 20_000)).toEqual([false, false, true, false])
    seeds.answered('a:1', named('a'))
    expect(failedAt(30_000, 40_000)).toEqual([false, true])
    expect([seeds.failed('unknown:1', 'silent'), seeds.recordSelf('unknown:1')]).toEqual([false, false])
  })

  it('are never due if the list is empty', () => {
    expect(make([]).pick(() => 0, 0)).toBeUndefined()
    expect(make([]).backoffEndsMs).toBe(Infinity)
  })
})
