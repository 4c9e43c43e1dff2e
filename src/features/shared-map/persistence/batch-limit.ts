/** After this many single-row failures, with no larger batch succeeding, we assume that shrinking doesn't help. */
const maxSingleRowFailures = 2

/**
 * An adaptive limit on rows per store call. It halves when a batch fails and doubles when one succeeds. This isolates a
 * row that always fails, and adapts to stores that reject large batches.
 *
 * Random failures would keep the limit near one row. So if shrinking hasn't helped, each success raises the limit to at
 * least twice the largest successful batch.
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
