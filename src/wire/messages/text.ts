/** A further property as text; empty if there is no value. */
export const propertyText = (key: string, value: unknown): string =>
  value === undefined ? '' : `,"${key}":${JSON.stringify(value)}`

/** The same for a list, which is often empty. */
export const listText = (key: string, list: readonly unknown[]): string =>
  list.length === 0 ? `,"${key}":[]` : propertyText(key, list)

/** Makes V8 join a text that was built from parts. Otherwise each reader of the text would do so. */
export const flatten = (text: string): string => (Number.isNaN(text.charCodeAt(0)) ? '' : text)
