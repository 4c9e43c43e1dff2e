/** How many digits there are: the printable characters of ASCII without the space, `!`, `"` and `\`. So JSON needs no escapes. */
export const base = 91

/** The character for a position without a number. */
export const gapCode = 0x21 // !

const firstCode = 0x23 // #
const backslashCode = 0x5c

/** The character code of a digit. */
export const codeOf = (digit: number): number => {
  const code = firstCode + digit
  return code < backslashCode ? code : code + 1
}

/** The digit at an index of a text; negative for a position without a number. */
export const digitAt = (text: string, index: number): number => {
  const code = text.charCodeAt(index)
  return code < backslashCode ? code - firstCode : code - firstCode - 1
}

/** A buffer for `length` characters. It is not cleared, so write all of them. */
export const codesFor = (length: number): Buffer => Buffer.allocUnsafe(length)

/** The text of character codes. */
export const textOf = (codes: Buffer): string => codes.toString('latin1')
