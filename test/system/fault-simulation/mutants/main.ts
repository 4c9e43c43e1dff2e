import { pathToFileURL } from 'node:url'
import { Argument, Command } from 'commander'
import { positive } from '../../../support/flags.js'
import { fuzz } from '../fuzz/fuzz-run.js'
import { bundleMutant } from './bundle.js'
import { type Mutant, mutants } from './mutants.js'

const program = new Command('npm run fuzz:mutants --')
  .description('Disables one core rule at a time, and reports how quickly the fault simulations detect it.')
  .addArgument(
    new Argument('[mutants...]', 'the mutants to run (default: all)').choices(mutants.map(({ name }) => name)),
  )
  .option('--from <number>', 'the first seed (default: 1, unless the mutant sets its own)', positive)
  .option('--seconds <number>', 'the CPU time after which a mutant counts as a survivor', positive, 120)
  .parse()
const { from, seconds } = program.opts<{ from?: number; seconds: number }>()

/** Returns a `fuzz` function that runs with the mutant applied. */
const fuzzWith = async (mutant: Mutant): Promise<typeof fuzz> => {
  const bundle = await bundleMutant(mutant, {
    entryPoints: ['test/system/fault-simulation/fuzz/fuzz-run.ts'],
    alias: { rxjs: './node_modules/rxjs/dist/esm/index.js' }, // as in `npm run fuzz`
  })
  return ((await import(pathToFileURL(bundle).href)) as { fuzz: typeof fuzz }).fuzz
}

const cpuSeconds = (): number => {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1e6
}

/** Tries seeds until one fails with the mutant and passes without it, or until time runs out. */
const hunt = async (mutant: Mutant): Promise<{ readonly isDetected: boolean; readonly text: string }> => {
  const { generator = 'tiny' } = mutant
  const mutatedFuzz = await fuzzWith(mutant)
  const startSeconds = cpuSeconds()
  const firstSeed = from ?? mutant.firstSeed ?? 1
  let seed = firstSeed
  for (; cpuSeconds() - startSeconds < seconds; seed++) {
    const run = { from: seed, seeds: 1, generator }
    const violations = (await mutatedFuzz(run)).failed[0]?.violations ?? []
    const rule = violations.find((violation) => mutant.rule === undefined || violation.rule === mutant.rule)?.rule
    const took = `${(cpuSeconds() - startSeconds).toFixed(1).padStart(5)} s`
    if (rule === undefined) continue
    if ((await fuzz(run)).failed.length === 0)
      return { isDetected: true, text: `${took}  ${generator} seed ${seed}: ${rule}` }
    console.log(`${generator} seed ${seed} also fails without a mutant`)
  }
  return { isDetected: false, text: `SURVIVED ${seed - firstSeed} ${generator} seeds in ${seconds} s` }
}

const survivors: string[] = []
for (const mutant of mutants.filter(({ name }) => program.args.length === 0 || program.args.includes(name))) {
  process.stdout.write(mutant.name.padEnd(34))
  const { isDetected, text } = await hunt(mutant)
  console.log(text)
  if (!isDetected) survivors.push(mutant.name)
}
console.log(survivors.length === 0 ? 'no mutant survived' : `survivors: ${survivors.join(', ')}`)
if (survivors.length > 0) process.exitCode = 1
