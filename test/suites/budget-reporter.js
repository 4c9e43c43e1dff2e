import { relative } from 'node:path'

/** The time budget for one file in the fast suite, including the time to load it. */
const budgetMs = 3000

const inSeconds = (ms) => `${(ms / 1000).toFixed(1)} s`

function describeFile({ testFilePath, perfStats, testResults }) {
  const file = `${inSeconds(perfStats.runtime).padStart(8)}  ${relative('.', testFilePath)}`
  const [slowest] = testResults.toSorted((a, b) => b.duration - a.duration)
  return slowest === undefined ? file : `${file}\n          slowest, ${inSeconds(slowest.duration)}: ${slowest.title}`
}

/** Lists the files that exceed their time budget. It doesn't fail the run, because the machine may just be slow. */
export default class BudgetReporter {
  onRunComplete(_contexts, { testResults: files }) {
    const overBudget = files
      .filter(({ perfStats }) => perfStats.runtime > budgetMs)
      .sort((a, b) => b.perfStats.runtime - a.perfStats.runtime)
    if (overBudget.length === 0) return
    console.error(`\nThese files exceed their budget of ${inSeconds(budgetMs)}:`)
    for (const file of overBudget) console.error(describeFile(file))
    console.error('Unless the machine is busy, make their heavy tests smaller or end their titles with [slow].')
  }
}
