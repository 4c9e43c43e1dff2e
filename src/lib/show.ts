const longest = 80

/** Formats a value briefly for an error message. Never throws. */
export const show = (value: unknown): string => {
  const text = textOf(value)
  return text.length > longest ? `${text.slice(0, longest - 3)}...` : text
}

/** The message of a thrown value of any type. */
export const messageOf = (cause: unknown): string => (cause instanceof Error ? String(cause) : show(cause))

const textOf = (value: unknown): string => {
  if (typeof value === 'bigint') return `${value}n`
  if (typeof value === 'function') return value.name === '' ? 'a function' : `the function ${value.name}`
  if (typeof value !== 'string' && (typeof value !== 'object' || value === null)) return String(value)
  try {
    const text = JSON.stringify(value) as unknown // undefined when a toJSON method returns nothing
    return typeof text === 'string' ? text : Object.prototype.toString.call(value)
  } catch {
    return Object.prototype.toString.call(value)
  }
}
