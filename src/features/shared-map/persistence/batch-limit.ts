/** After so many failures of single rows, with no larger success between them, the limit assumes that smaller batches do not help. */
const maxSingleRowFailures = 2

/**
 * How many rows the next call of a store may have. The limit halves when a batch fails, and doubles when one passes. So a row that always
 * fails ends up alone, and a store that refuses large batches gets small ones.
 *
 * A store that fails at random would keep that limit near one row. So once smaller batches have not helped, each success raises the limit
 * to twice the largest batch that has passed.
 */
export class BatchLimit {
  #maxRows = Infinity
  #largestPassedRows = 0
  #singleRowFailures = 0

  get maxRows(): number {
    return this.#maxRows
  }

  recordFailure(rows: number): void {
    this.#maxRows = Math.ceil(rows / 2)
    if (rows === 1) this.#singleRowFailures += 1
  }

  recordSuccess(rows: number): void {
    this.#largestPassedRows = Math.max(this.#largestPassedRows, rows)
    const failsAtAnySize = this.#singleRowFailures >= maxSingleRowFailures
    if (failsAtAnySize) this.#maxRows = Math.max(this.#maxRows, this.#largestPassedRows)
    else if (rows > 1) this.#singleRowFailures = 0
    this.#maxRows *= 2
  }

  /** Keeps only the limit, because the store may fail for another reason in the next burst. */
  forgetOutcomes(): void {
    this.#largestPassedRows = 0
    this.#singleRowFailures = 0
  }
}
