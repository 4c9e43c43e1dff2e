/** Deep-freezes a value, as NgRx and Immer do in development. */
export const freezeDeeply = (value: unknown): void => {
  if (typeof value !== 'object' || value === null) return
  Object.freeze(value)
  for (const part of value instanceof Map ? value.values() : Object.values(value)) freezeDeeply(part)
}
