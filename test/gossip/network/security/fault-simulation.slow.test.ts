// To run more simulations: `SIMULATIONS=200 npx jest test/gossip/network/security/fault-simulation`
import { generateKey } from '../../../../src/gossip/network/security/keyring.js'
import { drawSimulation, runSimulation } from '../../../system/fault-simulation/simulation/index.js'

const encryptionKeys = [generateKey()]
const seeds = Array.from({ length: Number(process.env['SIMULATIONS'] ?? 3) }, (_, i) => i + 1)

test.each(seeds)('fault simulation %i violates no invariants with encryption enabled', (seed) => {
  const simulation = drawSimulation(seed)
  expect(runSimulation({ ...simulation, options: { ...simulation.options, encryptionKeys } }).violations).toEqual([])
})
