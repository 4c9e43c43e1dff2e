import { SimulatedCore } from '../../../src/tools/testing/node-time.js'
import { VirtualScheduler } from '../../../src/tools/testing/virtual-scheduler.js'

const make = (costMs?: number) => {
  const scheduler = new VirtualScheduler()
  const log: string[] = []
  const core = new SimulatedCore(scheduler, costMs)
  const work = (what: string): void => core.run(() => void log.push(`${scheduler.now()} ${what}`))
  return { scheduler, core, work, log }
}

describe('SimulatedCore', () => {
  it('runs all work immediately if it has no cost', () => {
    const { core, work, log } = make()
    for (const what of ['a', 'b', 'c']) work(what)
    expect(log).toEqual(['0 a', '0 b', '0 c'])
    expect([core.busyMs, core.lateMs]).toEqual([0, 0])
  })

  it('starts each task when the previous one ends', () => {
    const { scheduler, core, work, log } = make(10)
    work('a')
    work('b')
    expect([core.busyMs, core.lateMs]).toEqual([20, 20])
    scheduler.advanceTo(15)
    work('c')
    expect(core.lateMs).toBe(15)
    scheduler.advanceTo(100)
    expect(log).toEqual(['0 a', '10 b', '20 c'])
    expect([core.busyMs, core.lateMs]).toEqual([30, 0])
    work('d')
    expect(log.at(-1)).toBe('100 d')
  })

  it('applies a new cost only to later work', () => {
    const { scheduler, core, work, log } = make(10)
    work('a')
    work('b')
    core.costMs = 50
    work('c')
    work('d')
    scheduler.advanceTo(100)
    expect(log).toEqual(['0 a', '10 b', '20 c', '70 d'])
  })
})
