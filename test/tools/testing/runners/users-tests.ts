// Tests written the way a user would write them, for any test runner. Tests whose titles start with "wrong" must fail.
import assert from 'node:assert/strict'
import { createMessages } from 'grapevine-rx/messages'
import { createPresence } from 'grapevine-rx/presence'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { SimulatedCluster, withCluster } from 'grapevine-rx/testing'
import { firstValueFrom, timer } from 'rxjs'

export interface Runner {
  readonly test: (title: string, run: () => Promise<void>) => void
  readonly expectEqual: (actual: unknown, expected: unknown) => void
  /** Mocks all the timers that the runner can mock. */
  readonly mockTimers: () => void
  readonly restoreTimers: () => void
}

const startShop = () => {
  const cluster = new SimulatedCluster()
  const [a, b] = cluster.startMany(['a', 'b'])
  createMessages(a).answer('price', () => Promise.resolve(42))
  return { cluster, a, price$: createMessages(b).requestAny('price') }
}

const testsWith = ({ expectEqual }: Runner): Record<string, () => Promise<void>> => ({
  'settle awaits a request': async () => {
    const { cluster, price$ } = startShop()
    expectEqual(await cluster.settle(price$), 42)
  },
  'advanceByAsync lets a request finish': async () => {
    const { cluster, price$ } = startShop()
    const price = firstValueFrom(price$)
    await cluster.advanceByAsync(2000)
    expectEqual(await price, 42)
  },
  'autoAdvance lets a test await a request': async () => {
    const { cluster, price$ } = startShop()
    const advancing = cluster.autoAdvance()
    expectEqual(await firstValueFrom(price$).finally(() => advancing.unsubscribe()), 42)
  },
  'settle explains work that never ends': async () => {
    await assert.rejects(
      startShop().cluster.settle(new Promise(() => undefined), 1000),
      /has not settled after 1000 ms/,
    )
  },
  'a marble test has one clock': async () => {
    withCluster({ nodes: ['a'], columnMs: 1000 }, ({ cluster, expectStream }) => {
      expectEqual(new Date().getTime(), cluster.now())
      expectStream(timer(new Date(Date.now() + 3000))).toBe('---(t|)', { t: 0 })
    })
  },
  'wrong response': async () => {
    const { cluster, price$ } = startShop()
    expectEqual(await cluster.settle(price$), 43)
  },
  'wrong expectation of a response from a crashed node': async () => {
    const { cluster, price$ } = startShop()
    cluster.crash('a')
    await cluster.settle(price$)
  },
  'wrong presence list': async () => {
    const { cluster, a } = startShop()
    const presence = createPresence(a)
    presence.track('kitchen', 'ada', {})
    presence.track('cellar', 'bob', {})
    expectEqual(await cluster.settle(presence.list$('kitchen')), presence.list('cellar'))
  },
  'wrong shared map entries': async () => {
    const { cluster, a } = startShop()
    const flags = createSharedMap(a, 'flags')
    flags.set('beta', true)
    const before = await cluster.settle(flags.entries$)
    flags.set('beta', false)
    expectEqual(await cluster.settle(flags.entries$), before)
  },
  'wrong marble': async () => {
    const { cluster, a } = startShop()
    await cluster.settle(a.ready())
    withCluster({ cluster, columnMs: 1 }, ({ expectStream }) => expectStream(a.status$).toBe('s-', { s: 'draining' }))
  },
})

/** Registers each test twice: with real timers and with mock timers. */
export const register = (runner: Runner): void => {
  for (const timers of ['real', 'mock']) {
    for (const [title, run] of Object.entries(testsWith(runner))) {
      runner.test(`${title}, with ${timers} timers`, async () => {
        if (timers === 'mock') runner.mockTimers()
        await run().finally(runner.restoreTimers)
      })
    }
  }
}
