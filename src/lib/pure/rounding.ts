/**
 * Describes a whole number in valid JSON text that parsing would round, such as a 19-digit id. Returns `undefined` if
 * there's none.
 */
export const roundingIn = (json: string): string | undefined => {
  let rounded: string | undefined
  try {
    JSON.parse(json, (_key, _value, { source = '' }: { source?: string } = {}) => {
      if (/^-?\d{16,}$/.test(source) && isRounded(source)) rounded ??= source
    })
  } catch {
    // The text is nested so deeply that the reviver overflows the stack. No node accepts such a value.
  }
  return rounded && `${rounded.slice(0, 40)} is too long for a JavaScript number; put it in quotes to keep every digit`
}

/** A number survives if it's exact, or if JavaScript prints it the same way. */
const isRounded = (digits: string): boolean => {
  const parsed = Number(digits)
  return !Number.isFinite(parsed) || (String(parsed) !== digits && BigInt(parsed) !== BigInt(digits))
}
