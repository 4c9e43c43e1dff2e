import { TestEnvironment } from 'jest-environment-node'
import { skipIfUnsupported } from './needs-tag.js'

/** Jest's Node environment, extended to skip tests that this system can't run. */
export default class Environment extends TestEnvironment {
  async handleTestEvent(event) {
    if (event.name === 'test_start') await skipIfUnsupported(event.test)
  }
}
