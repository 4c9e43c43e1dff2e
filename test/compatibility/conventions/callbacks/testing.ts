// The callbacks of the simulator and of marble tests. A mistake here must not make a wrong test pass.
import { SimulatedCluster, withCluster } from 'grapevine-rx/testing'
import { defer } from 'rxjs'
import { problemsOf } from './node.js'
import { attempt, containing, fail, notSynchronous, type Row, type Rows } from './row.js'

const condition = (wait: (cluster: SimulatedCluster, isMet: () => boolean) => unknown): Row => ({
  treatment: 'refused',
  outcome: notSynchronous('the condition'),
  observe: (later) => attempt(() => wait(new SimulatedCluster(), () => later(() => false))),
})

const runAction = (action: () => unknown) =>
  attempt(() => withCluster({ columnMs: 1000 }, ({ timeline }) => timeline('-a', { a: action })))

export const testingRows: Rows = {
  'SimulatedCluster.runUntil(condition)': condition((cluster, isMet) => cluster.runUntil(isMet, 100)),
  'SimulatedCluster.runUntilAsync(condition)': condition((cluster, isMet) => cluster.runUntilAsync(isMet, 100)),
  'VirtualScheduler.advanceUntil(condition)': condition(({ scheduler }, isMet) => scheduler.advanceUntil(isMet, 100)),
  'withCluster(draw)': {
    treatment: 'refused',
    outcome: notSynchronous('the withCluster callback'),
    observe: (later) => attempt(() => withCluster({ columnMs: 1000 }, () => later(() => undefined))),
  },
  // Promises don't settle during a marble test, so the Observable can't be built from one either.
  'ClusterStage.timeline(actions)': [
    {
      treatment: 'awaited',
      only: ['an Observable'],
      outcome: 'Error: boom',
      observe: () => runAction(() => defer(fail)),
    },
    {
      treatment: 'refused',
      only: ['a promise'],
      outcome: containing('the action "a" must not be async'),
      observe: (later) => runAction(async () => await Promise.resolve<unknown>(later(() => undefined))),
    },
    {
      treatment: 'exempt',
      reason: 'an action such as `() => gossip.leave()` has done its part when it returns its promise',
    },
  ],
  'Links.intercept(interceptor)': {
    treatment: 'refused',
    outcome: notSynchronous('the interceptor'),
    observe: (later) => {
      const cluster = new SimulatedCluster({ encode: true })
      cluster.network.intercept((frame) => later(() => [frame]))
      const [, gossip] = cluster.startMany(['a', 'b'])
      const problems = problemsOf(gossip)
      cluster.advanceBy(2000)
      return problems[0]
    },
  },
}
