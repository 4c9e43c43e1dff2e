import SharedEnvironment from './shared-environment.js'
import { keepSuite } from './slow-tag.js'

/** Runs only the fast tests of a file. */
export default class FastEnvironment extends SharedEnvironment {
  handleTestEvent(event, { rootDescribeBlock }) {
    if (event.name === 'run_start') keepSuite('fast', rootDescribeBlock)
    return super.handleTestEvent(event)
  }
}
