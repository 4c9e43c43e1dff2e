import SharedEnvironment from './shared-environment.js'
import { keepSuite } from './slow-tag.js'

/** Runs only a file's fast tests. */
export default class FastEnvironment extends SharedEnvironment {
  handleTestEvent(event, { rootDescribeBlock }) {
    if (event.name === 'run_start') keepSuite('fast', rootDescribeBlock)
    return super.handleTestEvent(event)
  }
}
