import { VirtualTimeScheduler } from 'rxjs'
import { addressOf } from '../../support/make.js'
import { meet, stateOn } from '../../support/state.js'

const firstBackoffMs = 250
const make = (...names: readonly string[]) => {
  const clock = new VirtualTimeScheduler()
  const state = stateOn(clock)
  const { seeds } = state
  seeds.replace(names.map(addressOf), 0)
  const pickAt = (nowMs: number): string | undefined => {
    clock.frame = nowMs
    return seeds.pick()?.host
  }
  return { state, seeds, pickAt, seed: (host: string) => seeds.at(`${host}:1`)! }
}
const named = (name: string) => ({ name, address: addressOf(name) })

/** Tries the seeds at least 100 ms apart with none of them answering, and returns each attempt's time and host. */
const attempts = ({ seeds, pickAt, seed }: ReturnType<typeof make>, untilMs: number): [number, string][] => {
  const asked: [number, string][] = []
  for (let nowMs = 0; nowMs <= untilMs; nowMs = Math.max(nowMs + 100, seeds.backoffEndsMs)) {
    const host = pickAt(nowMs)
    if (host === undefined) break
    asked.push([nowMs, host])
    seed(host).asked(nowMs)
  }
  return asked
}

describe('seeds', () => {
  it('are each tried once before any of them is retried', () => {
    const asked = attempts(make('a', 'b', 'c', 'd'), 350)
    expect(asked.map(([ms]) => ms)).toEqual([0, 100, 200, 300])
    expect(asked.map(([, host]) => host).sort()).toEqual(['a', 'b', 'c', 'd'])
  })

  it('are retried indefinitely, with a capped exponential backoff', () => {
    const times = attempts(make('a'), 20_000).map(([ms]) => ms)
    expect(times).toEqual([0, 250, 750, 1750, 3750, 7750, 11_750, 15_750, 19_750])
  })

  it('can be tried again immediately after they answer', () => {
    const { pickAt, seed } = make('a')
    for (const ms of [0, 250, 750]) seed('a').asked(ms)
    expect(pickAt(800)).toBeUndefined()
    seed('a').answered(named('other'))
    expect(pickAt(800)).toBe('a')
    seed('a').asked(800)
    expect(pickAt(800 + firstBackoffMs)).toBe('a')
  })

  it('are skipped while their address belongs to a live peer', () => {
    const { state, pickAt, seed } = make('a', 'service')
    const a = meet(state, 'a', named('a'))
    meet(state, 'b', named('b'))
    seed('a').answered(named('a'))
    seed('service').answered(named('b'))
    expect(pickAt(0)).toBe('service')
    seed('service').asked(0)
    expect(pickAt(0)).toBeUndefined()
    state.peers.setStatus(a, 'failed')
    expect(pickAt(0)).toBe('a')
  })

  it('are still retried at least every 2 s if they point back to this node', () => {
    const node = make('service')
    node.seed('service').isSelf = true
    expect(attempts(node, 10_000).map(([ms]) => ms)).toEqual([0, 250, 750, 1750, 3750, 5750, 7750, 9750])
  })

  it('are reported once per outage, after 10 s of silence', () => {
    const seed = make('a').seed('a')
    const failedAt = (...times: number[]): boolean[] =>
      times.map((atMs) => {
        seed.asked(atMs)
        seed.failed('silent')
        return seed.takeReport()
      })
    expect(failedAt(0, 9000, 10_000, 20_000)).toEqual([false, false, true, false])
    seed.answered(named('a'))
    expect(failedAt(30_000, 40_000)).toEqual([false, true])
  })

  it('are never due if the list is empty', () => {
    const { seeds } = make()
    expect([seeds.pick(), seeds.backoffEndsMs]).toEqual([undefined, Infinity])
  })
})
