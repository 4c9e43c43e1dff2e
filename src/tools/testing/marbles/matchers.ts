// Runs the asymmetric matchers of Jest, Vitest and Jasmine, each of which expects some help from its caller.
import { List } from '../../../lib/presence-list.js'
import { SortedMap } from '../../../lib/sorted-map.js'

/** Decides whether two values are equal, or returns `undefined` to leave that to the next tester. */
type Tester = (one: unknown, other: unknown) => boolean | undefined

type Equality = (expected: unknown, received: unknown) => boolean

/** A test runner's asymmetric matcher, such as `expect.any(Number)`. */
interface Matcher {
  readonly asymmetricMatch: (received: unknown, utilities: unknown) => boolean
  /** Jest and Vitest have this method. */
  readonly getMatcherContext?: () => MatcherContext
}

interface MatcherContext {
  readonly customTesters?: readonly Tester[]
  readonly utils?: { readonly iterableEquality?: Tester }
}

export const isMatcher = (value: unknown): value is Matcher =>
  typeof value === 'object' &&
  value !== null &&
  'asymmetricMatch' in value &&
  typeof value.asymmetricMatch === 'function'

/** Whether the matcher accepts a value. `isEqual` compares whatever the matcher can't compare itself. */
export const accepts = (matcher: Matcher, received: unknown, isEqual: Equality): boolean => {
  // Matchers pass the expected value on either side.
  const equals: Equality = (one, other) => isEqual(one, other) || isEqual(other, one)
  const contains = (list: Iterable<unknown> | null | undefined, expected: unknown): boolean =>
    Array.from(list ?? []).some((item) => isEqual(expected, item))
  // Jasmine expects these methods, and Vitest expects an array of testers.
  const utilities = Object.assign(testersFor(matcher, equals), { equals, contains })
  return matcher.asymmetricMatch(asNative(received), utilities)
}

/**
 * Returns the testers that Vitest's `toEqual` would pass, plus one for our own collections. Without them, its matchers
 * take any two maps or sets for equal.
 */
const testersFor = (matcher: Matcher, equals: Equality): Tester[] => {
  const { customTesters = [], utils } = contextOf(matcher)
  const testerFor =
    (isKnown: (value: unknown) => boolean): Tester =>
    (one, other) =>
      isKnown(one) || isKnown(other) ? equals(one, other) : undefined
  return [...customTesters, testerFor(isOurCollection), utils?.iterableEquality ?? testerFor(isCollection)]
}

/** A hand-written matcher has no context, and Vitest's throw when they're used outside its runner. */
const contextOf = (matcher: Matcher): MatcherContext => {
  try {
    return matcher.getMatcherContext?.() ?? {}
  } catch {
    return {}
  }
}

const isOurCollection = (value: unknown): boolean => value instanceof SortedMap || value instanceof List

const isCollection = (value: unknown): boolean =>
  typeof value === 'object' && value !== null && Symbol.iterator in value && !Array.isArray(value)

/** Matchers only recognize a real `Map`. */
const asNative = (value: unknown): unknown => (value instanceof SortedMap ? new Map(value) : value)
