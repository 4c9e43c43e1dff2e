import { resolve } from 'node:path'
import { build, type BuildOptions, type Plugin } from 'esbuild'
import { type Mutant, mutatedSources } from './mutants.js'

/** Bundles a module with the mutant applied, so the source files aren't touched. Returns the bundle's path. */
export const bundleMutant = async (
  mutant: Mutant,
  options: Pick<BuildOptions, 'alias' | 'entryPoints' | 'format' | 'stdin'>,
): Promise<string> => {
  const sources = mutatedSources(mutant)
  const mutate: Plugin = {
    name: 'mutate',
    setup: (bundler) =>
      bundler.onLoad({ filter: /\.ts$/ }, ({ path }) => {
        const contents = sources.get(path)
        return contents === undefined ? undefined : { contents, loader: 'ts' }
      }),
  }
  const { format = 'esm' } = options
  const outfile = resolve(`node_modules/.cache/mutants/${mutant.name}.${format === 'cjs' ? 'cjs' : 'mjs'}`)
  await build({
    ...options,
    bundle: true,
    platform: 'node',
    format,
    packages: 'external',
    logLevel: 'error',
    plugins: [mutate],
    outfile,
  })
  return outfile
}
