/** Returns the closest match for a mistyped word, or `undefined` if nothing is close. */
export const nearest = (typed: string, words: readonly string[]): string | undefined => {
  const distances = words.map((word) => distance(typed.toLowerCase(), word.toLowerCase()))
  const least = Math.min(...distances)
  return least <= Math.max(1, typed.length / 3) ? words[distances.indexOf(least)] : undefined
}

/**
 * Returns an error message if a field looks like a misspelled option. It's for functions that tolerate other fields,
 * because they may be given an event or a larger configuration object.
 */
export const misspellingIn = (caller: string, options: object, known: readonly string[]): string | undefined => {
  for (const name of Object.keys(options)) {
    const meant = nearest(name, known)
    if (meant !== undefined && !(meant in options)) return `${caller} has no option "${name}"; did you mean "${meant}"?`
  }
  return undefined
}

/** Returns the Levenshtein distance between two strings. */
const distance = (a: string, b: string): number => {
  let row = Array.from({ length: b.length + 1 }, (_, i) => i)
  for (let i = 1; i <= a.length; i++) {
    const next = [i]
    for (let j = 1; j <= b.length; j++) {
      const change = (row[j - 1] as number) + (a[i - 1] === b[j - 1] ? 0 : 1)
      next.push(Math.min(change, (row[j] as number) + 1, (next[j - 1] as number) + 1))
    }
    row = next
  }
  return row[b.length] as number
}
