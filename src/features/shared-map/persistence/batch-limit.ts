/**
 * If this many single-row batches fail without a larger batch succeeding in between, we assume that smaller batches
 * don't help.
 */
const maxSingleRowFailures = 2

/**
 * An adaptive limit on the number of rows per store call. It halves when a batch fails and doubles when one succeeds.
 * This isolates a row that always fails, and adapts to stores that reject large batches.
 *
 * On its own, that rule would keep the limit near one row if calls failed at random. To avoid this, if smaller batches
 * haven't helped, each success raises the limit to at least twice the size of the largest successful batch.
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

  /** Clears the history but keeps the limit, because the next burst may fail for a different reason. */
  forgetOutcomes(): void {
    this.#largestPassedRows = 0
    this.#singleRowFailures = 0
  }
}
