import type { Gossip } from 'grapevine-rx'
import { BehaviorSubject, type Observable } from 'rxjs'
import { appsOf, recipe, startReplicas } from './replicas.js'

interface Recipe {
  readonly shareLoad: (gossip: Gossip, readLoad: () => number) => Observable<number>
}

/** Starts the replicas, each with a load of 10. */
const start = async () => {
  const replicas = await startReplicas(recipe('load.mts'), ({ shareLoad }: Recipe, gossip) => {
    const app = { load: 10, isBroken: false, sum$: new BehaviorSubject(0) }
    const readLoad = () => {
      if (app.isBroken) throw new Error('no load')
      return app.load
    }
    shareLoad(gossip, readLoad).subscribe(app.sum$)
    return app
  })
  return { replicas, cluster: replicas.cluster, sums: () => appsOf(replicas).map(({ sum$ }) => sum$.value) }
}

test("load recipe: the sum reflects a change in one replica's load within about a second", async () => {
  const { replicas, cluster, sums } = await start()
  replicas.on('b').load = 100
  cluster.advanceBy(1010)
  expect(sums()).toEqual([120, 120, 120])
})

test('load recipe: during a deploy, the sum includes exactly the running replicas', async () => {
  const { replicas, cluster, sums } = await start()
  await replicas.deploy('new', undefined, () => expect(sums()).toEqual([40, 40, 40, 40]))
  cluster.advanceBy(50)
  expect(sums()).toEqual([30, 30, 30])
})

test("load recipe: the sum drops a crashed replica's load within 1.5 s", async () => {
  const { replicas, cluster, sums } = await start()
  replicas.crash('a')
  cluster.advanceBy(1500)
  expect(sums()).toEqual([20, 20])
})

test("load recipe: the sum includes a hung replica until it's marked as failed, and again once it resumes", async () => {
  const { cluster, sums } = await start()
  cluster.pause('a')
  cluster.advanceBy(3000)
  expect(sums().slice(1)).toEqual([30, 30])
  cluster.advanceBy(7000)
  expect(sums().slice(1)).toEqual([20, 20])
  cluster.resume('a')
  cluster.advanceBy(2000)
  expect(sums()).toEqual([30, 30, 30])
})

test('load recipe: if readLoad throws, the node reports the error and its load drops out of the sum within 10 s', async () => {
  const { replicas, cluster, sums } = await start()
  replicas.on('b').isBroken = true
  cluster.advanceBy(10_100)
  expect(sums()).toEqual([20, 20, 20])
  expect(replicas.diagnostics.filter(({ message }) => message.includes('no load'))).toMatchObject([{ host: 'b' }])
})
