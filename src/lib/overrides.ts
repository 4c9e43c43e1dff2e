/** Values that replace defaults. `undefined` keeps the default. */
export type Overrides<T> = { readonly [K in keyof T]?: T[K] | undefined }
