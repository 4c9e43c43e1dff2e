import { disableStorages } from './async-storages.js'
import Environment from './environment.js'
import { keepSuite } from './slow-tag.js'

/** Runs only the slow tests of a file. */
export default class SlowEnvironment extends Environment {
  #isSlowFile

  constructor(config, context) {
    super(config, context)
    this.#isSlowFile = context.testPath.endsWith('.slow.test.ts')
  }

  handleTestEvent(event, { rootDescribeBlock }) {
    if (event.name === 'run_start' && !this.#isSlowFile) keepSuite('slow', rootDescribeBlock)
    return super.handleTestEvent(event)
  }

  teardown() {
    disableStorages()
    return super.teardown()
  }
}
