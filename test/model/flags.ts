/** The command line of `npm run model`. */
import { Command } from 'commander'
import { type Variant, variants } from './variants.js'

export interface Flags {
  readonly chosen: readonly Variant[]
  readonly showsSteps: boolean
}

const listOfVariants = variants.map(({ name, isLong }) => `  ${name}${isLong ? ' (long)' : ''}`).join('\n')

export const parseFlags = (argv: readonly string[], program = new Command('npm run model --')): Flags => {
  const { all, steps } = program
    .description(
      'Checks the model of a shard with Spin. Each variant with all rules must hold, and each one without a rule ' +
        'must fail. As root on Debian, it installs Spin if that is missing.',
    )
    .argument('[variants...]', 'only the variants whose names contain one of these texts; by default, the short ones')
    .option('--all', 'also check the long variants, which take minutes and up to 4 GB of memory', false)
    .option('--steps', 'also print the steps of each expected failure', false)
    .addHelpText('after', `\nVariants:\n${listOfVariants}`)
    .parse(argv, { from: 'user' })
    .opts<{ all: boolean; steps: boolean }>()

  const texts = program.args
  const unknown = texts.find((text) => !variants.some(({ name }) => name.includes(text)))
  if (unknown !== undefined) program.error(`error: no variant has "${unknown}" in its name; --help lists them`)
  const isChosen = ({ name, isLong }: Variant): boolean =>
    texts.length > 0 ? texts.some((text) => name.includes(text)) : all || !isLong
  return { chosen: variants.filter(isChosen), showsSteps: steps }
}
