import { createPresence } from 'grapevine-rx/presence'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { isObservable, merge } from 'rxjs'
import { freezeDeeply } from '../../support/freeze.js'
import { record } from '../../support/virtual-cluster.js'

test('a node, a shared map and presence keep working when a subscriber deep-freezes everything they emit', async () => {
  const cluster = new SimulatedCluster()
  const [a, b] = cluster.startMany(['a', 'b', 'c'], { options: { roles: ['worker'] } })
  const flags = createSharedMap(a, 'flags')
  const presence = createPresence(a)
  const ofNode = Object.entries(a).flatMap(([name, member]) =>
    name !== 'steps$' && isObservable(member) ? [member] : [],
  )
  const all$ = merge(...ofNode, a.family$('*'), flags.entries$, presence.list$('room'))
  const steps = [() => b.set('job', [1]), () => cluster.crash('b'), () => cluster.restart('b').set('job', [2])]
  for (const [index, step] of steps.entries()) {
    all$.subscribe(freezeDeeply)
    flags.set('step', [index])
    presence.track('room', 'ada', [index])
    step()
    await cluster.advanceByAsync(3000)
  }
  expect([a.status, a.value(b.name, 'job'), record(flags.entries$)[0]?.get('step')]).toEqual(['ready', [2], [2]])
})
