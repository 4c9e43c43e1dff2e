import { TestEnvironment } from 'jest-environment-node'
import { disableStorages } from './async-storages.js'
import { keepSuite } from './slow-tag.js'

/** Jest's environment for Node, which runs only the slow tests of a file. */
export default class SlowEnvironment extends TestEnvironment {
  #isSlowFile

  constructor(config, context) {
    super(config, context)
    this.#isSlowFile = context.testPath.endsWith('.slow.test.ts')
  }

  handleTestEvent(event, { rootDescribeBlock }) {
    if (event.name === 'run_start' && !this.#isSlowFile) keepSuite('slow', rootDescribeBlock)
  }

  teardown() {
    disableStorages()
    return super.teardown()
  }
}
