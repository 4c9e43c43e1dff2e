import { createRequire } from 'node:module'
import { join } from 'node:path'
import { bundleMutant } from '../../../system/fault-simulation/mutants/bundle.js'
import type { Property } from './history.js'
import * as properties from './index.js'
import { type MapMutant, mutants } from './mutants.js'

const seeds = Array.from({ length: 5 }, (_, i) => i + 1)

const mutatedProperty = async (mutant: MapMutant): Promise<Property> => {
  const bundle = await bundleMutant(mutant, { entryPoints: [join(__dirname, 'index.ts')], format: 'cjs' })
  return (createRequire(__filename)(bundle) as typeof properties)[mutant.property]
}

describe('in generated histories of a shared map,', () => {
  it.each([
    ['what was deleted stays deleted, and no other write is lost', properties.deletedStaysDeleted],
    ["processes that share a file don't lose a confirmed write", properties.confirmedStaysInFile],
    ["a renewed value doesn't expire, and an abandoned one does", properties.renewedDoesNotExpire],
  ])('%s', async (_, property) => {
    for (const seed of seeds) expect({ seed, violations: await property(seed) }).toEqual({ seed, violations: [] })
  })

  it.each(mutants)('$property catches the mutant $name', async (mutant) => {
    const property = await mutatedProperty(mutant)
    let violations: string[] = []
    for (const seed of seeds) if (violations.length === 0) violations = await property(seed)
    expect(violations).not.toEqual([])
  })
})
