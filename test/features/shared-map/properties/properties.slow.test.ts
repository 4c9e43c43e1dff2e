import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import { build, type Plugin } from 'esbuild'
import { mutatedSources } from '../../../system/fault-simulation/mutants/mutants.js'
import type { Property } from './history.js'
import * as properties from './index.js'
import { type MapMutant, mapMutants } from './mutants.js'

const seeds = Array.from({ length: 5 }, (_, i) => i + 1)

/** Returns the mutant's property from a bundle, so the source files aren't touched. */
const mutatedProperty = async (mutant: MapMutant): Promise<Property> => {
  const sources = mutatedSources(mutant)
  const mutate: Plugin = {
    name: 'mutate',
    setup: (bundler) =>
      bundler.onLoad({ filter: /\.ts$/ }, ({ path }) => {
        const contents = sources.get(path)
        return contents === undefined ? undefined : { contents, loader: 'ts' }
      }),
  }
  const outfile = resolve(`node_modules/.cache/mutants/${mutant.name}.cjs`)
  const entryPoints = [join(__dirname, 'index.ts')]
  await build({ entryPoints, bundle: true, platform: 'node', packages: 'external', plugins: [mutate], outfile })
  return (createRequire(__filename)(outfile) as typeof properties)[mutant.property]
}

describe('in generated histories of a shared map,', () => {
  it.each([
    ['what was deleted stays deleted, and no other write is lost', properties.deletedStaysDeleted],
    ["processes that share a file don't lose a confirmed write", properties.confirmedStaysInFile],
    ["a renewed value doesn't expire, and an abandoned one does", properties.renewedDoesNotExpire],
  ])('%s', async (_, property) => {
    for (const seed of seeds) expect({ seed, violations: await property(seed) }).toEqual({ seed, violations: [] })
  })

  it.each(mapMutants)('$property catches the mutant $name', async (mutant) => {
    const property = await mutatedProperty(mutant)
    let violations: string[] = []
    for (const seed of seeds) if (violations.length === 0) violations = await property(seed)
    expect(violations).not.toEqual([])
  })
})
