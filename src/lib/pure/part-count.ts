import { isPlain } from './json.js'

/** Deeper values are left to their callers' own checks, so that we can't overflow the stack. */
const maxDepth = 1000

/** Whether to count what's inside class instances. */
export type Instances = 'count' | 'skip'

/**
 * Whether a value has more than `max` properties and items in all, counting a shared object each time it appears, as a
 * copy would. Takes at most about `max` steps. Doesn't call a property's getter, which may have side effects.
 *
 * Returns false as soon as it meets a cycle or a proxy that throws, since the value then has no size.
 */
export const hasMorePartsThan = (value: unknown, max: number, instances: Instances): boolean => {
  if (!hasParts(value)) return false
  const count: Count = { left: max, ancestors: [], instances }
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
  readonly instances: Instances
}

const hasParts = (value: unknown): value is object =>
  typeof value === 'object' && value !== null && !ArrayBuffer.isView(value)

/** Returns whether to keep counting. */
const countParts = (value: object, count: Count): boolean => {
  if (Array.isArray(value)) {
    count.left -= value.length
    if (count.left < 0) return false
    for (const item of value as unknown[]) if (hasParts(item) && !countChild(item, value, count)) return false
    return true
  }
  if (count.instances === 'skip' && !isPlain(value)) return true
  for (const key in value) {
    count.left -= 1
    const part: unknown = Object.getOwnPropertyDescriptor(value, key)?.value
    if (count.left < 0 || (hasParts(part) && !countChild(part, value, count))) return false
  }
  return true
}

const countChild = (child: object, parent: object, count: Count): boolean => {
  const { ancestors } = count
  ancestors.push(parent)
  const keepsCounting = ancestors.length < maxDepth && !ancestors.includes(child) && countParts(child, count)
  ancestors.pop()
  return keepsCounting
}
