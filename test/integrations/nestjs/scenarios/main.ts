// A child process that runs scenarios for `nestjs.slow.test.ts` and sends back the results, because Jest can't load
// NestJS 12 itself.
import * as backlog from './backlog.js'
import * as failedShutdown from './failed-shutdown.js'
import * as features from './features.js'
import * as handlers from './handlers.js'
import * as inspector from './inspector.js'
import * as options from './options.js'
import * as order from './order.js'
import * as startup from './startup.js'
import * as transport from './transport.js'
import * as refusals from './refusals.js'
import * as shutdown from './shutdown.js'
import * as wiring from './wiring.js'

const scenarios = {
  ...startup,
  ...transport,
  ...shutdown,
  ...failedShutdown,
  ...inspector,
  ...features,
  ...handlers,
  ...options,
  ...order,
  ...backlog,
  ...refusals,
  ...wiring,
}
export type Scenarios = typeof scenarios

process.on('message', ([name, ...parameters]: [keyof Scenarios, ...never[]]) => {
  const scenario: (...parameters: never[]) => Promise<unknown> = scenarios[name]
  void scenario(...parameters).then((observed) => process.send?.([observed]))
})
process.on('disconnect', () => process.exit())
