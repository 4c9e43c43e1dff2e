import Sequencer from '@jest/test-sequencer'

/** Short files that wait for minutes, simulate many seeds, or install and build a framework. */
const longFiles =
  /\/(old-suite|old-scripts|migration|histories|fuzz-run|fault-simulation|hostile|revalidate|nestjs|contract|angular|upgrade)\.slow\.test\.ts$/

/**
 * Starts the long files first, so that no worker runs one of them alone at the end. Without the times of an earlier run,
 * Jest sorts the files by their size, and would start most of these last.
 */
export default class LongFilesFirst extends Sequencer {
  async sort(files) {
    const sorted = await super.sort(files)
    const isLong = ({ path }) => longFiles.test(path)
    return [...sorted.filter(isLong), ...sorted.filter((file) => !isLong(file))]
  }
}
