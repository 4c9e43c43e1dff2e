// Turns values into the text that the dashboard shows.

/** A value as text. */
export interface Entry {
  readonly key: string
  readonly text: string
}

/** Matches a string that could pass for another value, or whose white space or control characters wouldn't show. */
const ambiguous = /^(?:true|false|null)$|^["[{ ]| $| {2}|[^\S ]|\p{Cc}/u

/** Formats a value as JSON, but leaves the quotes off a string that can't be mistaken for anything else. */
export const textOf = (value: unknown): string =>
  typeof value === 'string' && !ambiguous.test(value) && Number.isNaN(Number(value)) ? value : JSON.stringify(value)

/** Cuts the middle out of a long text. Values often differ only at one end, as with a version or an id. */
export const shortened = (text: string, maxLength: number): string => {
  if (text.length <= maxLength) return text
  // In Unicode mode, `Cs` matches only the half of a character that the cut has left behind.
  return `${text.slice(0, maxLength / 2)}…${text.slice(-maxLength / 2)}`.replace(/\p{Cs}/gu, '')
}

/** Normalizes what the user typed in a search box. A pasted name often comes with white space around it. */
export const searchTextOf = (typed: string): string => typed.trim().toLowerCase()

/** Returns the first `count` entries containing `wanted`, which must be lowercase. Stops reading once it has enough. */
export const firstEntries = (entries: ReadonlyMap<string, unknown>, wanted: string, count: number): Entry[] => {
  const found: Entry[] = []
  for (const [key, value] of entries) {
    const text = textOf(value)
    const contains = (shown: string): boolean => `${key}: ${shown}`.toLowerCase().includes(wanted)
    const isWanted = wanted === '' || contains(text) || (typeof value === 'string' && value !== text && contains(value))
    if (isWanted && found.push({ key, text }) === count) break
  }
  return found
}
