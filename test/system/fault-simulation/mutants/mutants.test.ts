import { mutants, mutatedSources } from './mutants.js'

test.each(mutants)('the mutant $name still fits the code', (mutant) => {
  expect(() => mutatedSources(mutant)).not.toThrow()
})
