import { rm } from 'node:fs/promises'
import type { BuildOptions } from 'esbuild'
import { execa } from 'execa'
import { bundleMutant } from './bundle.js'
import type { Mutant } from './mutants.js'

/** Runs a program in its own process with the mutant applied, and returns its output. */
export const runMutant = async (
  mutant: Mutant,
  program: Pick<BuildOptions, 'entryPoints' | 'stdin'>,
  args: readonly string[] = [],
): Promise<string> => {
  const bundle = await bundleMutant(mutant, program)
  const { stdout } = await execa(process.execPath, [bundle, ...args]).finally(() => rm(bundle))
  return stdout
}
