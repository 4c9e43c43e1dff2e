import type { Process } from '../history.js'
import type { Workload } from '../workload.js'

/**
 * Tests plain gossip: every process publishes a counter. If this workload fails, the bug is in the core rather than in
 * a feature built on it.
 */
export const values: Workload = {
  name: 'values',
  actEveryMs: 1000,
  settleMs: 30_000,
  begin: (history) => {
    const counters = new Map<Process, number>()
    return {
      start: (process) => ({
        ready: Promise.resolve(),
        act: () => {
          const counter = (counters.get(process) ?? 0) + 1
          counters.set(process, counter)
          process.gossip.set('counter', counter)
          history.count('writes')
        },
      }),
      check: () => {
        const expected = history.running.map((process) => `${process.name}=${counters.get(process)}`).sort()
        for (const { id, gossip } of history.running) {
          const alive = [...gossip.members.values()].filter(({ status }) => status === 'alive')
          const seen = alive.map(({ name }) => `${name}=${gossip.value(name, 'counter') as number}`).sort()
          if (seen.join() !== expected.join())
            history.violate('all nodes see the running nodes and their values', `${id} sees ${seen.join(', ')}`)
        }
      },
    }
  },
}
