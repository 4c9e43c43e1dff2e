import SharedEnvironment from './shared-environment.js'
import { forSlowTests } from './slow-environment.js'

/** Replaces per-test timeouts with the suite's timeout, because in CI a simulation may have to wait for the CPU. */
export default class SimulationsEnvironment extends forSlowTests(SharedEnvironment) {
  handleTestEvent(event, state) {
    if (event.name === 'test_start') event.test.timeout = undefined
    if (event.name === 'hook_start') event.hook.timeout = undefined
    return super.handleTestEvent(event, state)
  }
}
