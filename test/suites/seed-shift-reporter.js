import { relative } from 'node:path'

/** Prints the command that repeats each failed file with this run's SEED_SHIFT. */
export default class SeedShiftReporter {
  #shift = process.env.SEED_SHIFT

  constructor() {
    // Anything else would become NaN in a seed, and make all seeds the same.
    if (this.#shift && !/^\d{1,9}$/.test(this.#shift)) {
      throw new Error(`SEED_SHIFT must be a whole number of up to nine digits, but is "${this.#shift}"`)
    }
  }

  onRunComplete(_contexts, { testResults: files }) {
    const failed = files.filter(({ numFailingTests, testExecError }) => numFailingTests > 0 || testExecError)
    if (!this.#shift || failed.length === 0) return
    console.error('\nThe seeds were shifted. To repeat the failures, run:')
    for (const { testFilePath } of failed) {
      console.error(`  SEED_SHIFT=${this.#shift} npx jest ${relative('.', testFilePath)}`)
    }
  }
}
