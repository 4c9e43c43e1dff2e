// `STORMS=200 npx jest test/network/security/storms` runs more of them.
import { generateKey } from '../../../src/network/security/keyring.js'
import { drawStorm, runStorm } from '../../storms/storm/index.js'

const encryptionKeys = [generateKey()]
const seeds = Array.from({ length: Number(process.env['STORMS'] ?? 3) }, (_, i) => i + 1)

test.each(seeds)('storm %i breaks no rule with a key', (seed) => {
  const storm = drawStorm(seed)
  expect(runStorm({ ...storm, options: { ...storm.options, encryptionKeys } }).violations).toEqual([])
})
