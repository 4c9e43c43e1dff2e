/** Fails to compile unless `T` is `true`. */
export type Expect<T extends true> = T

/** Whether two types are identical, rather than just mutually assignable. */
// eslint-disable-next-line @typescript-eslint/no-unnecessary-type-parameters -- how TypeScript compares two types
export type Equal<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false
