import * as t from 'io-ts'

export const isCount = (json: unknown): json is number => Number.isSafeInteger(json) && (json as number) >= 0

/**
 * A fast codec for long lists whose items need no conversion. It only runs the type guard, which avoids building an
 * error path for every item.
 */
export const listOf = <T>(item: t.Type<T>) => {
  const list = t.array(item)
  return t.refinement(t.unknown, list.is, list.name)
}
