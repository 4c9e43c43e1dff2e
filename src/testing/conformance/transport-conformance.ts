import { deliveryChecks } from './delivery.js'
import { lifecycleChecks } from './lifecycle.js'
import { Fixture, type TransportHarness } from './fixture.js'

/** One requirement for transports. `run` rejects with an error that describes the violation. */
export interface ConformanceCheck {
  readonly name: string
  readonly run: () => Promise<void>
}

/**
 * What every transport must do, as checks that any test runner can run.
 *
 * The checks assume a network that loses nothing while nobody closes (a loopback interface, say); order does not matter.
 *
 * @example
 * for (const { name, run } of transportConformance(harness)) test(name, run)
 */
export const transportConformance = (harness: TransportHarness): readonly ConformanceCheck[] =>
  [...deliveryChecks(harness.bindIpv6, harness.bindName), ...lifecycleChecks].map(([name, scene]) => ({
    name,
    run: async () => {
      const fixture = new Fixture(harness)
      try {
        await scene(fixture)
      } finally {
        await fixture.closeAll()
      }
    },
  }))
