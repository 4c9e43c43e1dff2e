import { faultKinds } from './plan.js'
import { describeHistory } from './report.js'
import { runHistory } from './run.js'
import { workloads } from './workloads/index.js'

/** Each fault twice. `npm run histories` runs more. */
const seeds = Array.from({ length: 2 * faultKinds.length }, (_, i) => i + 1)

describe.each(workloads)('the workload $name', (workload) => {
  it('keeps its promises through a deploy with each fault', async () => {
    for (const seed of seeds) {
      const history = await runHistory(workload, seed)
      if (history.violations.length > 0) throw new Error(describeHistory(workload, history))
      expect(history.counts.size).toBeGreaterThan(0)
    }
  })

  it('repeats a history exactly', async () => {
    const describeRun = async () => describeHistory(workload, await runHistory(workload, 4), true)
    expect(await describeRun()).toBe(await describeRun())
  })
})
