import Sequencer from '@jest/test-sequencer'

/**
 * Matches small but long-running files: they wait for minutes, simulate many seeds, or install and build a framework.
 */
const longFiles =
  /\/(old-suite|old-scripts|migration|histories|fuzz-run|fault-simulation|hostile|revalidate|nestjs|contract|angular|upgrade)\.slow\.test\.ts$/

/**
 * Starts the long-running files first, so that the run doesn't end with one worker still busy with one. Without timings
 * from an earlier run, Jest sorts by file size and would start most of them last.
 */
export default class LongFilesFirst extends Sequencer {
  async sort(files) {
    const sorted = await super.sort(files)
    const isLong = ({ path }) => longFiles.test(path)
    return [...sorted.filter(isLong), ...sorted.filter((file) => !isLong(file))]
  }
}
