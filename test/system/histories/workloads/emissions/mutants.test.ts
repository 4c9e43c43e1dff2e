import { mutatedSources } from '../../../fault-simulation/mutants/mutants.js'
import { mutants } from './mutants.js'

test.each(Object.values(mutants))('mutant $name still applies to the current source', (mutant) => {
  expect(() => mutatedSources(mutant)).not.toThrow()
})
