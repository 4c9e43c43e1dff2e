import { withCluster } from 'grapevine-rx/testing'
import { take, timer } from 'rxjs'
import { lease$, lostJobs$ } from './leases.js'
import { schema } from './schema.js'

// Each column is one second. The worker starts a job (s) and is killed (k).
test.each([
  {
    title: 'a crash loses the job',
    actions: '-s-k------',
    failure: '---f------',
    lostJob: '-----j----',
  },
  {
    title: 'a finished job is not lost',
    actions: '-s----k---',
    failure: '------f---',
    lostJob: '----------',
  },
])('$title', ({ actions, failure, lostJob }) => {
  const setup = { nodes: ['gateway', 'worker'], options: { schema }, columnMs: 1000 }
  withCluster(setup, ({ cluster, timeline, expectStream }) => {
    const gateway = cluster.gossip('gateway')
    const percent$ = timer(0, 1000).pipe(take(5))

    timeline(actions, {
      s: () => lease$('report', percent$, 3000).subscribe(cluster.gossip('worker').sink()),
      k: () => cluster.crash('worker'),
    })
    expectStream(gateway.failures$).toMatchObject(failure, { f: { peer: 'worker:7000' } })
    expectStream(lostJobs$(gateway)).toBe(lostJob, { j: 'report' })
  })
})
