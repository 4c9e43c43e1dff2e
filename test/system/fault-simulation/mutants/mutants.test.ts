import { mutants, mutatedSources } from './mutants.js'

test.each(mutants)('mutant $name still applies to the current source', (mutant) => {
  expect(() => mutatedSources(mutant)).not.toThrow()
})
