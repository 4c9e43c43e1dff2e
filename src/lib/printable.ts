/** Escapes control characters JSON-style, so untrusted text can't forge log lines or control a terminal. */
export const printable = (text: string): string =>
  text.replace(/[\p{Control}\u2028\u2029]/gu, (character) =>
    character < ' '
      ? JSON.stringify(character).slice(1, -1)
      : `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )

/** Like `printable`, but it keeps the line breaks that `stackOf` writes. */
export const printableStack = (text: string): string =>
  text
    .split(/\n(?= {4}(?:at|caused by) )/)
    .map(printable)
    .join('\n')
