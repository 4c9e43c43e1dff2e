import { TestEnvironment } from 'jest-environment-node'
import { slowTag } from './slow-tag.js'

/** Removes the tests that `isWanted` refuses from a `describe` block, and the blocks that are empty afterwards. */
function prune(block, isWanted, isInSlowBlock) {
  const isSlow = ({ name }) => isInSlowBlock || name.includes(slowTag)
  for (const child of block.children) {
    if (child.type === 'describeBlock') prune(child, isWanted, isSlow(child))
  }
  block.children = block.children.filter((child) =>
    child.type === 'test' ? isWanted(isSlow(child)) : child.children.length > 0,
  )
}

/** Jest's environment for Node, which runs only the tests of one suite. The others do not appear as skipped. */
export default class SuiteEnvironment extends TestEnvironment {
  #isSlowSuite
  #isSlowFile

  constructor(config, context) {
    super(config, context)
    this.#isSlowSuite = config.projectConfig.testEnvironmentOptions.suite === 'slow'
    this.#isSlowFile = context.testPath.endsWith('.slow.test.ts')
  }

  handleTestEvent(event, { rootDescribeBlock }) {
    if (event.name === 'run_start') prune(rootDescribeBlock, (isSlow) => isSlow === this.#isSlowSuite, this.#isSlowFile)
  }
}
