import { runMutant } from '../fault-simulation/mutants/run.js'
import { mutants } from './mutants.js'

const importOf = (workload: string): string =>
  workload === 'together'
    ? `import { together } from './workload.js'
      import { combinable } from './workloads/index.js'
      const workload = together(combinable)`
    : `import * as exported from './workloads/${workload}.js'
      const [workload] = Object.values(exported)`

test.each(mutants)(
  'a $workload history catches the mutant $name',
  async (mutant) => {
    const contents = `import { brokenRules } from './report.js'
      import { findHistory } from './run.js'
      ${importOf(mutant.workload)}
      const history = await findHistory(workload, ${mutant.seed}, (one) => brokenRules(one).includes(${JSON.stringify(mutant.rule)}))
      process.stdout.write(brokenRules(history).join('\\n'))`
    const broken = await runMutant(mutant, { stdin: { contents, resolveDir: __dirname } })
    expect(broken.split('\n')).toContain(mutant.rule)
  },
  600_000,
)
