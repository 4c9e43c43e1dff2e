import * as t from 'io-ts'

export const isCount = (json: unknown): json is number => Number.isSafeInteger(json) && (json as number) >= 0

/** A long list that decoding would not change. The type guard is enough, and does not build an error path for each item. */
export const listOf = <T>(item: t.Type<T>) => {
  const list = t.array(item)
  return t.refinement(t.unknown, list.is, list.name)
}
