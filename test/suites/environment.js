import { TestEnvironment } from 'jest-environment-node'
import { skipIfUnsupported } from './needs-tag.js'

/** Jest's environment for Node, which skips the tests that this system cannot run. */
export default class Environment extends TestEnvironment {
  async handleTestEvent(event) {
    if (event.name === 'test_start') await skipIfUnsupported(event.test)
  }
}
