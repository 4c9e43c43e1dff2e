/** Where a binary part was in a value, as property names and indexes, and how many bytes it has. */
export type Place = readonly [path: readonly (string | number)[], bytes: number]

/** A value whose binary parts were taken out. */
export interface Detached {
  readonly json: unknown
  readonly places: readonly Place[]
  readonly binaries: readonly Uint8Array[]
}

/** Takes the binary parts (`Buffer`, typed arrays, `ArrayBuffer`) out of a value. Returns `undefined` if it has none. */
export const detach = (value: unknown): Detached | undefined => {
  if (!hasBinary(value)) return undefined
  const places: Place[] = []
  const binaries: Uint8Array[] = []
  const json = without(value, [], (path, bytes) => {
    places.push([path, bytes.length])
    binaries.push(bytes)
  })
  return { json, places, binaries }
}

/** Puts the binary parts back, which `next` supplies in order. Throws if they do not fit the value. */
export const attach = ({ json, places }: Omit<Detached, 'binaries'>, next: (bytes: number) => Buffer): unknown => {
  const root = { value: json }
  for (const [path, bytes] of places) {
    const steps = ['value', ...path]
    const last = steps.pop() as string
    const holder = steps.reduce(ownProperty, root) as Record<string, unknown>
    if (ownProperty(holder, last) !== null) throw new Error('no place for a binary part')
    holder[last] = next(bytes)
  }
  return root.value
}

/** Only what came with the message: a path must not lead to a prototype. */
const ownProperty = (holder: unknown, key: string | number): unknown => {
  if (typeof holder !== 'object' || holder === null || !Object.hasOwn(holder, key)) throw new Error('no such place')
  return (holder as Record<string, unknown>)[key]
}

const binaryOf = (value: object): Uint8Array | undefined => {
  if (value instanceof Uint8Array) return value
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength)
  return value instanceof ArrayBuffer ? new Uint8Array(value) : undefined
}

/** A value with `toJSON`, such as a `Date`, keeps its binary parts, because their places may not exist in its JSON. */
const isWhole = (value: object): boolean => typeof (value as { toJSON?: unknown }).toJSON === 'function'

const hasBinary = (value: unknown): boolean => {
  if (typeof value !== 'object' || value === null) return false
  if (Array.isArray(value)) return value.some(hasBinary)
  if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer) return true
  if (isWhole(value)) return false
  for (const key in value) if (hasBinary((value as Record<string, unknown>)[key])) return true
  return false
}

type Path = readonly (string | number)[]

const without = (value: unknown, path: Path, found: (path: Path, bytes: Uint8Array) => void): unknown => {
  if (typeof value !== 'object' || value === null) return value
  const bytes = binaryOf(value)
  if (bytes !== undefined) {
    found(path, bytes)
    return null
  }
  if (isWhole(value)) return value
  if (Array.isArray(value)) return value.map((part, i) => without(part, [...path, i], found))
  return Object.fromEntries(Object.entries(value).map(([key, part]) => [key, without(part, [...path, key], found)]))
}
