import os from 'node:os'
import { systemClock } from '../../../src/gossip/node/runtime/system-clock.js'

afterEach(() => jest.restoreAllMocks())

/** Returns a function that advances the system's three clocks by the given milliseconds, and then reads `sleptMs`. */
const machine = () => {
  const now = { monotonic: 0, wall: 1e12, uptime: 5000 }
  jest.spyOn(performance, 'now').mockImplementation(() => now.monotonic)
  jest.spyOn(Date, 'now').mockImplementation(() => now.wall)
  jest.spyOn(os, 'uptime').mockImplementation(() => now.uptime / 1000)
  const clock = systemClock()
  return ({ monotonic = 0, wall = 0, uptime = 0 }): number | undefined => {
    now.monotonic += monotonic
    now.wall += wall
    now.uptime += uptime
    return clock().sleptMs
  }
}

describe('systemClock', () => {
  it('adds up suspends, but not clock corrections', () => {
    const sleptAfter = machine()
    expect(sleptAfter({ wall: 120_000 })).toBe(0)
    expect(sleptAfter({ wall: 30_000, uptime: 30_000 })).toBe(30_000)
    expect(sleptAfter({ wall: -120_000 })).toBe(30_000)
    expect(sleptAfter({ wall: 120_000, uptime: 5000 })).toBe(35_000)
  })

  it("doesn't mistake a drifting uptime for a suspend", () => {
    const sleptAfter = machine()
    for (let i = 0; i < 1000; i++) sleptAfter({ monotonic: 60_000, wall: 60_000, uptime: 60_010 })
    expect(sleptAfter({ wall: 120_000 })).toBe(0)
  })

  it("doesn't read the uptime on every call", () => {
    const sleptAfter = machine()
    for (let i = 0; i < 50; i++) sleptAfter({ monotonic: 1000, wall: 1000, uptime: 1000 })
    expect(os.uptime).toHaveBeenCalledTimes(1)
  })

  it("treats a jump as a correction if the uptime can't be read", () => {
    const sleptAfter = machine()
    jest.mocked(os.uptime).mockImplementation(() => {
      throw new Error('EACCES')
    })
    expect(sleptAfter({ wall: 120_000, uptime: 120_000 })).toBe(0)
  })
})
