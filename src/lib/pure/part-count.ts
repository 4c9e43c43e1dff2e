/** Deeper values are left to their callers' own checks, so that we can't overflow the stack. */
const maxDepth = 1000

/**
 * Whether a value has more than `max` properties and items in all, counting a shared object each time it appears, as a
 * copy would. Takes at most about `max` steps.
 *
 * Returns false as soon as it meets a cycle or a getter that throws, since the value then has no size.
 */
export const hasMorePartsThan = (value: unknown, max: number): boolean => {
  if (!hasParts(value)) return false
  const count: Count = { left: max, ancestors: [] }
  try {
    countParts(value, count)
  } catch {
    return false
  }
  return count.left < 0
}

interface Count {
  left: number
  readonly ancestors: object[]
}

const hasParts = (value: unknown): value is object =>
  typeof value === 'object' && value !== null && !ArrayBuffer.isView(value)

/** Returns whether to keep counting. */
const countParts = (value: object, count: Count): boolean => {
  const { ancestors } = count
  if (ancestors.length === maxDepth || ancestors.includes(value)) return false
  const parts: readonly unknown[] = Array.isArray(value) ? value : Object.values(value)
  count.left -= parts.length
  if (count.left < 0) return false
  ancestors.push(value)
  for (const part of parts) if (hasParts(part) && !countParts(part, count)) return false
  ancestors.pop()
  return true
}
