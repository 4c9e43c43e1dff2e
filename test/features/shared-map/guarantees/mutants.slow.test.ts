import { runMutant } from '../../../system/fault-simulation/mutants/run.js'
import { mutants } from './mutants.js'

test.each(mutants)(
  'the properties catch the mutant $name',
  async (mutant) => {
    const entryPoints = ['test/features/shared-map/guarantees/find-violation.ts']
    expect(await runMutant(mutant, { entryPoints }, [mutant.property])).toContain(mutant.violation)
  },
  120_000,
)
