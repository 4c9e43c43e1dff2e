// Finds every list of mutants, so that a rename in `src` fails here instead of in the slow suite.
import { globSync, readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { type Mutant, mutatedSources } from './mutants.js'

interface MutantList {
  readonly mutants: readonly Mutant[] | Readonly<Record<string, Mutant>>
}

describe.each(globSync('test/**/mutants.ts'))('in %s,', (file) => {
  const { mutants } = jest.requireActual<MutantList>(resolve(file))

  test.each(Object.values<Mutant>(mutants))('mutant $name still applies to the current source', (mutant) => {
    expect(() => mutatedSources(mutant)).not.toThrow()
  })
})

test('every test that runs mutants imports them from a mutants.ts', () => {
  const hasOwnMutants = (code: string): boolean => /(run|bundle)Mutant\(/.test(code) && !/\bmutants \} from/.test(code)
  expect(globSync('test/**/*.test.ts').filter((file) => hasOwnMutants(readFileSync(file, 'utf8')))).toEqual([])
})
