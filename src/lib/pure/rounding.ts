/** Matches each string and number in JSON text, so that digits inside a string aren't taken for a number. */
const literals = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.e+-]*/gi

/**
 * Describes the first whole number in valid JSON text that parsing would round, such as a 19-digit id. Returns
 * `undefined` if there's none.
 */
export const roundingIn = (json: string): string | undefined => {
  for (const [literal] of json.matchAll(literals)) {
    if (/^-?\d{16,}$/.test(literal) && isRounded(literal))
      return `${literal.slice(0, 40)} is too long for a JavaScript number; put it in quotes to keep every digit`
  }
  return undefined
}

/** A number survives if it's exact, or if JavaScript prints it the same way. */
const isRounded = (digits: string): boolean => {
  const parsed = Number(digits)
  return !Number.isFinite(parsed) || (String(parsed) !== digits && BigInt(parsed) !== BigInt(digits))
}
