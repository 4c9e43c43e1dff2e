import { runMutant } from '../mutants/run.js'
import { mutants } from './mutants.js'

test.each(mutants)(
  'random $kind catch the mutant $name',
  async (mutant) => {
    const contents = `import { isViolated } from './search.js'
      process.stdout.write(String(isViolated('${mutant.kind}', 100, ${JSON.stringify(mutant.rule)})))`
    expect(await runMutant(mutant, { stdin: { contents, resolveDir: __dirname } })).toBe('true')
  },
  120_000,
)
