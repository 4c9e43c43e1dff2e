/** Puts a test in the slow suite when it appears in the test's title or an enclosing `describe`'s. */
export const slowTag = '[slow]'

/**
 * Removes the other suite's tests from a `describe` block, along with any blocks left empty, so they don't show up as
 * skipped.
 */
export function keepSuite(suite, block, isInSlowBlock = false) {
  const isSlow = ({ name }) => isInSlowBlock || name.includes(slowTag)
  for (const child of block.children) {
    if (child.type === 'describeBlock') keepSuite(suite, child, isSlow(child))
  }
  block.children = block.children.filter((child) =>
    child.type === 'test' ? isSlow(child) === (suite === 'slow') : child.children.length > 0,
  )
}
