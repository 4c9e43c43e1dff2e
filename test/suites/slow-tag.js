/** A test belongs to the slow suite if its title or that of a `describe` around it contains this text. */
export const slowTag = '[slow]'

/** Removes the tests of the other suite from a `describe` block, and the blocks that become empty. They do not appear as skipped. */
export function keepSuite(suite, block, isInSlowBlock = false) {
  const isSlow = ({ name }) => isInSlowBlock || name.includes(slowTag)
  for (const child of block.children) {
    if (child.type === 'describeBlock') keepSuite(suite, child, isSlow(child))
  }
  block.children = block.children.filter((child) =>
    child.type === 'test' ? isSlow(child) === (suite === 'slow') : child.children.length > 0,
  )
}
