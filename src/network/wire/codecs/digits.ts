/** Numbers as a text with one digit for each, and perhaps a second text with their upper digits. */
export interface Digits {
  readonly lower: string
  readonly upper: string | undefined
}

/** Separates the two texts in a message. */
const between = ' '

/** Joins the two texts. */
export const joinDigits = (lower: string, upper: string | undefined): string =>
  upper === undefined ? lower : `${lower}${between}${upper}`

/** Splits a text into the two. */
export const splitDigits = (text: string): Digits => {
  const end = text.indexOf(between)
  return end < 0 ? { lower: text, upper: undefined } : { lower: text.slice(0, end), upper: text.slice(end + 1) }
}
