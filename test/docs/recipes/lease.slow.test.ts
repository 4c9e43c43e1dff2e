import type { Gossip } from 'grapevine-rx'
import { concatWith, interval, NEVER, type Observable, take, tap, throwError } from 'rxjs'
import { lostJobs$ } from '../../../examples/fleet/server/src/leases.js'
import type { Values } from '../../../examples/fleet/server/src/schema.js'
import { pause, recipe, startReplicas } from './replicas.js'

interface Recipe {
  readonly runWithLease: (gossip: Gossip, job: string, percent$: Observable<number>) => Promise<string>
}

const code = recipe('run-with-lease.mts')

const start = async () => {
  /** The reporting node's name for each lost job report. */
  const reporters: string[] = []
  const ends: ('completed' | 'stopped')[] = []
  /** The results that `runWithLease` returned to its callers. */
  const results: string[] = []
  const replicas = await startReplicas(code, ({ runWithLease }: Recipe, gossip, time) => {
    lostJobs$(gossip as unknown as Gossip<Values>).subscribe(() => reporters.push(gossip.name))
    return (steps: number, stepMs: number, after$: Observable<never> | [] = []) => {
      const percent$ = interval(stepMs, time).pipe(take(steps), concatWith(after$))
      const observer = { complete: () => ends.push('completed'), unsubscribe: () => ends.push('stopped') }
      void runWithLease(gossip, `job of ${gossip.name}`, percent$.pipe(tap(observer)))
        .catch(String)
        .then((result) => results.push(result))
    }
  })
  return { replicas, cluster: replicas.cluster, ends, results, reporters: () => reporters.toSorted() }
}

test('lease recipe: during a deploy, each replica finishes its job before leaving and no jobs are lost', async () => {
  const { replicas, cluster, ends, results, reporters } = await start()
  await replicas.deploy('new', undefined, () => replicas.on(cluster.names[0]!)(3, 8000))
  await cluster.advanceByAsync(15_000)
  expect([ends, reporters()]).toEqual([['completed', 'completed', 'completed'], []])
  expect(results).toEqual(['done', 'done', 'done'])
})

test("lease recipe: both peers report a crashed worker's job as lost 10 s after its last progress update", async () => {
  const { replicas, cluster, reporters } = await start()
  replicas.on('a')(3, 1000, NEVER)
  await cluster.advanceByAsync(3500)
  replicas.crash('a')
  await cluster.advanceByAsync(9400)
  expect(reporters()).toEqual([])
  await cluster.advanceByAsync(200)
  expect(reporters()).toEqual(['b:7000', 'c:7000'])
})

test.each([
  ['is stuck', NEVER, ['stopped'], 'abandoned'],
  ['fails', throwError(() => new Error('no paper')), [], 'Error: no paper'],
])(
  'lease recipe: if a job %s, its lease expires and the worker can still leave',
  async (_, after$, expectedEnds, result) => {
    const { replicas, cluster, ends, results, reporters } = await start()
    replicas.on('a')(1, 1000, after$)
    await cluster.advanceByAsync(11_100)
    expect([ends, results, reporters()]).toEqual([expectedEnds, [result], ['b:7000', 'c:7000']])
    await replicas.leave('a')
    expect(replicas.diagnosticsOf('leave-timeout')).toEqual([])
  },
)

test('lease recipe: a job survives a 7 s pause', async () => {
  const { replicas, cluster, ends, reporters } = await start()
  replicas.on('a')(10, 1000)
  await cluster.advanceByAsync(1500)
  await pause(replicas, 'a', 7000)
  await cluster.advanceByAsync(25_000)
  expect([ends, reporters()]).toEqual([['completed'], []])
})

test('lease recipe: a worker abandons its job after a pause that outlasts the lease', async () => {
  const { replicas, cluster, ends, results, reporters } = await start()
  replicas.on('a')(100, 1000)
  await cluster.advanceByAsync(1500)
  await pause(replicas, 'a', 12_000)
  await cluster.advanceByAsync(100)
  expect([ends, results, reporters()]).toEqual([['stopped'], ['abandoned'], ['b:7000', 'c:7000']])
  await cluster.advanceByAsync(30_000)
  expect(reporters().join()).toMatch(/^(b:7000,?){1,2}(c:7000,?){1,2}$/)
})
