import type * as t from 'io-ts'
import { show } from '../../../lib/show.js'

/** The properties in which the combinators of io-ts keep their parts. */
interface Combinator extends t.Mixed {
  readonly _tag?: string
  readonly type?: Combinator
  readonly types?: readonly Combinator[]
  readonly props?: Readonly<Record<string, Combinator>>
  readonly domain?: Combinator
  readonly codomain?: Combinator
}

/** Throws if a `t.record`, at any depth, has left out a key while it encoded a value. Its `is` accepts such a value. */
export const refuseDroppedKeys = (codec: Combinator | undefined, value: unknown, encoded: unknown): void => {
  if (codec === undefined || value === encoded || !isObject(value) || !isObject(encoded)) return
  for (const inner of codecsOfWhole(codec, value)) refuseDroppedKeys(inner, value, encoded)
  for (const key of Object.keys(value)) {
    if (codec.domain?.is(key) === false && !Object.hasOwn(encoded, key)) {
      const advice = 'the keys of an object are strings, so use t.record(t.string, ...), or leave that key out'
      throw new Error(`a record would drop the key ${show(key)}; ${advice}`)
    }
    refuseDroppedKeys(codecOfPart(codec, key), value[key], encoded[key])
  }
}

/** The codecs to which a combinator passes the whole value. */
const codecsOfWhole = ({ _tag, type, types = [] }: Combinator, value: unknown): readonly (Combinator | undefined)[] => {
  if (_tag === 'UnionType') return [types.find((member) => member.is(value))]
  if (_tag === 'IntersectionType') return types
  return isArrayTag(_tag) ? [] : [type]
}

const codecOfPart = ({ _tag, type, types, props, codomain }: Combinator, key: string): Combinator | undefined => {
  if (_tag === 'TupleType') return types?.[Number(key)]
  return isArrayTag(_tag) ? type : (codomain ?? props?.[key])
}

const isArrayTag = (tag: string | undefined): boolean => tag === 'ArrayType' || tag === 'ReadonlyArrayType'

const isObject = (value: unknown): value is Record<string, unknown> => typeof value === 'object' && value !== null
