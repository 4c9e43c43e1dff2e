import { runMutant } from '../../../fault-simulation/mutants/run.js'
import { mutants } from './mutants.js'
import { rules } from './rules.js'

/** The seeds to start from. Their plans have no fault, so nothing is excused. */
const seeds = { small: 14, large: 70 }

const cases = Object.entries(mutants).map(([key, mutant]) => ({ ...mutant, rule: rules[key as keyof typeof rules] }))

test.each(cases)(
  'an emissions history catches the mutant $name',
  async (mutant) => {
    // Exit at the first violation of the rule, since the rest of the history would take most of the time.
    const contents = `import { writeSync } from 'node:fs'
      import { History } from '../../history.js'
      import { findHistory } from '../../run.js'
      import { emissions } from './index.js'
      History.prototype.violate = (rule) => {
        if (rule !== ${JSON.stringify(mutant.rule)}) return
        writeSync(1, rule)
        process.exit()
      }
      await findHistory(emissions, ${mutant.needsLargeState ? seeds.large : seeds.small}, () => false)`
    expect(await runMutant(mutant, { stdin: { contents, resolveDir: __dirname } })).toBe(mutant.rule)
  },
  600_000,
)
