import * as E from 'fp-ts/lib/Either.js'
import { type Fault, type Read, within, fault, type HandWritten, handWritten } from './fault.js'

/** Reads one value. */
export interface Reader<A> {
  readonly read: (input: unknown) => Read<A>
}

/** A parsed object with unknown properties. */
export type Parsed = Readonly<Record<string, unknown>>

/**
 * Reads the properties of an object one by one, and ignores unknown ones. It does the same as `t.type` of io-ts, but allocates less.
 *
 * @example
 * const properties = new Properties()
 * const x = properties.take('x', input.x, countCodec('a place'))
 * const y = properties.take('y', input.y, countCodec('a place'))
 * return properties.make({ x, y }) // the point, or the first fault
 */
export class Properties {
  #fault: E.Either<Fault, never> | undefined

  /**
   * Reads a property. After a fault it reads no others, and its result must not be used: `make` returns the fault.
   */
  take<A>(key: string, input: unknown, { read }: Reader<A>): A {
    if (this.#fault === undefined) {
      const value = read(input)
      if (E.isRight(value)) return value.right
      this.#fault = within(key, value.left)
    }
    return undefined as A
  }

  /** Returns the object, or the first fault. */
  make<A>(whole: A): Read<A> {
    return this.#fault ?? E.right(whole)
  }
}

/** A codec for one of several literal values. */
export const oneOf = <const T extends string | number | boolean>(
  what: string,
  values: readonly T[],
): HandWritten<T, T> => {
  const read = (input: unknown): Read<T> => (values.includes(input as T) ? E.right(input as T) : fault(what, input))
  return handWritten(what, read, (value) => value)
}
