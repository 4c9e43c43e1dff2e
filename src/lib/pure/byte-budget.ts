/** Thrown as soon as a value is known to exceed its size limit. The rest of the value hasn't been read. */
export class TooLargeError extends Error {
  /** @param bytes A lower bound on the value's size. */
  constructor(
    readonly bytes: number,
    readonly maxBytes: number,
  ) {
    super(`the value is too large (at least ${bytes} bytes, limit ${maxBytes})`)
  }
}

/**
 * Stops a walk over a value once its JSON can't fit in `maxBytes`. Without it, we'd run out of memory before we could
 * measure the result: 27 objects that each refer to the next one twice expand to over a gigabyte.
 *
 * Callers only spend what is cheap to count and certain to be needed, so they still have to check the exact size.
 */
export class ByteBudget {
  #bytes = 0

  constructor(private readonly maxBytes: number) {}

  /** Throws a `TooLargeError` if the total exceeds the limit. */
  spend(bytes: number): void {
    this.#bytes += bytes
    if (this.#bytes > this.maxBytes) throw new TooLargeError(this.#bytes, this.maxBytes)
  }
}

/** The JSON around a property's key: two quotes, a colon, and the comma or brace after its value. */
export const propertyBytes = 4

export type Replacer = (this: Record<string, unknown>, key: string, value: unknown) => unknown

/** Like `JSON.stringify`, but throws a `TooLargeError` once the result is certain to exceed `maxBytes`. */
export const stringifyWithin = (value: unknown, maxBytes: number, replacer?: Replacer): string => {
  const budget = new ByteBudget(maxBytes)
  return JSON.stringify(value, function (this: Record<string, unknown>, key, original: unknown) {
    const part = replacer === undefined ? original : replacer.call(this, key, original)
    if (isOmitted(part)) return part
    if (key !== '' && !Array.isArray(this)) budget.spend(key.length + propertyBytes)
    budget.spend(typeof part === 'string' || Array.isArray(part) ? part.length + 1 : 1)
    return part
  })
}

/** Whether `JSON.stringify` leaves out a property with this value. */
export const isOmitted = (value: unknown): boolean =>
  value === undefined || typeof value === 'function' || typeof value === 'symbol'
