import { runMutant } from '../mutants/run.js'
import { violationsIn } from './histories.js'
import { mutants } from './mutants.js'

const seeds = { calm: 4, faults: 12, cuts: 2, strangers: 1, splits: 3, setups: 6 }

test.each([
  ['calm', 'a resting cluster gossips little, but evenly, and its healthy peers look healthy'],
  ['faults', 'a fault is detected in time, whether the cluster is resting, waking or coming to rest'],
  ['cuts', "a resting node doesn't depend on its neighbors"],
  ['strangers', 'a resting cluster keeps mixing'],
  ['setups', 'regular rounds, small digests, DNS seeds and long pauses work at rest'],
  ['splits', 'a resting cluster detects a partition as fast as a busy one'],
] as const)('random %s: %s', (kind, _) => expect(violationsIn(kind, seeds[kind])).toEqual([]), 600_000)

test.each(mutants)(
  'random $kind catch the mutant $name',
  async (mutant) => {
    const contents = `import { isViolated } from './histories.js'
      process.stdout.write(String(isViolated('${mutant.kind}', ${seeds[mutant.kind]}, ${JSON.stringify(mutant.rule)})))`
    expect(await runMutant(mutant, { stdin: { contents, resolveDir: __dirname } })).toBe('true')
  },
  600_000,
)
