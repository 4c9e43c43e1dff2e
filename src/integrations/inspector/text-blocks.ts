const blockBytes = 16 * 1024

/**
 * Collects text in blocks of UTF-8 that many responses can share. A socket sends a buffer as it is, whereas it makes
 * its own copy of a string.
 */
export class TextBlocks {
  readonly #blocks: Buffer[] = []
  /** The text that doesn't fill a block yet. */
  #rest = ''

  append(text: string): void {
    this.#rest += text
    if (this.#rest.length < blockBytes) return
    const bytes = Buffer.from(this.#rest)
    for (let from = 0; from < bytes.length; from += blockBytes)
      this.#blocks.push(bytes.subarray(from, from + blockBytes))
    this.#rest = ''
  }

  /** Returns the text so far. A block can end in the middle of a character. */
  snapshot(): readonly Buffer[] {
    return [...this.#blocks, Buffer.from(this.#rest)]
  }
}
