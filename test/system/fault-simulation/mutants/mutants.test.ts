import { mutants, mutatedSource } from './mutants.js'

test.each(mutants)('the mutant $name still fits the code', (mutant) => {
  expect(() => mutatedSource(mutant)).not.toThrow()
})
