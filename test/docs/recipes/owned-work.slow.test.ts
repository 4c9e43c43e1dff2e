import { type Gossip, watchContact } from 'grapevine-rx'
import { mergeMap, NEVER, type Observable, of, tap, throwError, timer } from 'rxjs'
import { SimulatedDeployment } from '../../support/simulated-deployment.js'
import { loadOn, mutate, recipe } from './replicas.js'

type WhileOwned = <T>(key: string, work$: Observable<T>) => Observable<T>

interface Recipe {
  readonly createOwnedWork: (gossip: Gossip) => WhileOwned
}

const keys = Array.from({ length: 20 }, (_, i) => `device-${i}`)

const start = async (hosts: string, code = recipe('owned-work.mts')) => {
  /** The hosts that are working on each key. */
  const workers = new Map(keys.map((key) => [key, new Set<string>()]))
  const deployment: SimulatedDeployment<WhileOwned> = new SimulatedDeployment(
    ({ host, gossip }) => {
      const whileOwned = (loadOn(deployment.cluster.time(host), code) as Recipe).createOwnedWork(gossip)
      for (const [key, busy] of workers) {
        const work$ = NEVER.pipe(tap({ subscribe: () => busy.add(host), finalize: () => busy.delete(host) }))
        whileOwned(key, work$).subscribe()
      }
      return whileOwned
    },
    { createsAppFirst: true, link: { latencyMs: 20 } },
  )
  const { cluster } = deployment
  for (const host of hosts) deployment.start(host, undefined, { machine: host })
  await cluster.advanceByAsync(5000)
  /** Returns the distinct numbers of workers that keys have. */
  const counts = (): number[] => [...new Set(workers.values().map(({ size }) => size))].sort()
  expect(counts()).toEqual([1])
  return { deployment, cluster, workers, counts }
}

describe('owned work recipe', () => {
  test('each key has one worker and one lease, before and after a deploy, and no lease expires', async () => {
    const { deployment, cluster, workers, counts } = await start('abc')
    deployment.start('d')
    const kinds = new Set<string>()
    cluster.gossip('d').updates$.subscribe(({ kind }) => kinds.add(kind))
    for (const host of 'abc') {
      deployment.start(`new-${host}`)
      await deployment.ready(`new-${host}`)
      await deployment.leave(host)
    }
    await cluster.advanceByAsync(15_000)
    expect([counts(), kinds, deployment.diagnosticsOf('write-dropped')]).toEqual([[1], new Set(['set', 'deleted']), []])
    for (const [key, [host]] of workers)
      expect([...cluster.gossip('d').values(`working:${key}`).keys()]).toEqual([`${host}:7000`])
  })

  test('a node that is cut off stops its work before the others take over', async () => {
    const { cluster, counts } = await start('abc')
    cluster.network.partition(['c'])
    expect(await cluster.runUntilAsync(() => counts().includes(2), 20_000, 10)).toBeUndefined()
    expect(counts()).toEqual([1])
  })

  test.each([
    ['a new node has contact by the time it owns keys', recipe('owned-work.mts'), true],
    ["without delayReady, it doesn't", mutate(recipe('owned-work.mts'), 'gossip.delayReady', 'void'), false],
  ])('%s', async (_, code, expected) => {
    const { deployment, cluster } = await start('abcde', code)
    deployment.start('f')
    const gossip = cluster.gossip('f')
    const seen: boolean[] = []
    gossip.isReady$.subscribe((isReady) => isReady && seen.push(watchContact(gossip).isInContact))
    await cluster.advanceByAsync(3000)
    expect(seen).toEqual([expected])
  })

  test('work resumes after a lost majority, even if each replacement only starts once the last is ready', async () => {
    const { deployment, cluster, counts } = await start('abc')
    for (const host of 'ab') deployment.switchOff(host)
    await cluster.advanceByAsync(20_000)
    expect(counts()).toEqual([0])
    for (const host of 'de') {
      deployment.start(host)
      await deployment.ready(host)
    }
    await cluster.advanceByAsync(60_000)
    expect(counts()).toEqual([1])
  })

  test.each([
    ['completes', of(1), [1]],
    ['fails', throwError(() => new Error('offline')), [new Error('offline')]],
  ])('the lease is deleted if the work %s', async (_, work$, expected) => {
    const { deployment, cluster } = await start('a')
    const seen: unknown[] = []
    const late$ = timer(1000, cluster.time('a')).pipe(mergeMap(() => work$))
    deployment
      .on('a')('job', late$)
      .subscribe({ next: (value) => seen.push(value), error: (error: unknown) => seen.push(error) })
    await cluster.advanceByAsync(500)
    expect(cluster.gossip('a').get('working:job')).toBe(true)
    await cluster.advanceByAsync(1000)
    expect([seen, cluster.gossip('a').get('working:job')]).toEqual([expected, undefined])
  })
})
