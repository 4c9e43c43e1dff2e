/** A name that ends with `*` stands for all keys that begin with the rest: `lease:*` for `lease:42`. */
export const isFamily = (name: string): boolean => name.endsWith('*')

/** Whether a name is this key, or its family. */
export const matchesKey = (name: string, key: string): boolean =>
  isFamily(name) ? key.startsWith(name.slice(0, -1)) : key === name

/** The keys for which a name stands. */
export type KeysOf<Name> = Name extends `${infer Prefix}*` ? `${Prefix}${string}` : Name

/** What `values$` emits for a family: by key, and then by the name of the member. */
export type FamilyValues<V, Name extends keyof V> = ReadonlyMap<KeysOf<Name>, ReadonlyMap<string, V[Name]>>
