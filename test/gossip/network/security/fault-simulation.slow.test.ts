// `SIMULATIONS=200 npx jest test/gossip/network/security/fault-simulation` runs more of them.
import { generateKey } from '../../../../src/gossip/network/security/keyring.js'
import { drawSimulation, runSimulation } from '../../../system/fault-simulation/simulation/index.js'

const encryptionKeys = [generateKey()]
const seeds = Array.from({ length: Number(process.env['SIMULATIONS'] ?? 3) }, (_, i) => i + 1)

test.each(seeds)('fault simulation %i breaks no rule with a key', (seed) => {
  const simulation = drawSimulation(seed)
  expect(runSimulation({ ...simulation, options: { ...simulation.options, encryptionKeys } }).violations).toEqual([])
})
