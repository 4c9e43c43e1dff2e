// `STORMS=200 npx jest test/network/security/storms` runs more of them.
import type * as Codecs from '../../../src/api/security/codec-of.js'
import { codecOf } from '../../../src/api/security/codec-of.js'
import { generateKey } from '../../../src/network/security/key.js'
import { jsonCodec } from '../../../src/network/wire/codec.js'
import { drawStorm, runStorm } from '../../storms/storm/index.js'
import { modelCodec } from './model-codec.js'

jest.mock('../../../src/api/security/codec-of.js', () => ({
  ...jest.requireActual<typeof Codecs>('../../../src/api/security/codec-of.js'),
  codecOf: jest.fn(),
}))

const encrypting = jest.requireActual<typeof Codecs>('../../../src/api/security/codec-of.js').codecOf
const unencrypted: typeof codecOf = (_config, _keyring, wallMs) =>
  wallMs === undefined ? jsonCodec() : modelCodec(jsonCodec(), wallMs)

const keys = [generateKey()]
const seeds = Array.from({ length: Number(process.env['STORMS'] ?? 3) }, (_, i) => i + 1)

const run = (seed: number, codec: typeof codecOf) => {
  jest.mocked(codecOf).mockReset().mockImplementation(codec)
  const storm = drawStorm(seed)
  // With a limited bandwidth, messages of another length would arrive at another time.
  const actions = storm.actions.map((action) =>
    'rule' in action ? { ...action, rule: { ...action.rule, bytesPerSecond: Infinity } } : action,
  )
  const steps: string[] = []
  const { violations } = runStorm(
    { ...storm, actions, options: { ...storm.options, encryptionKeys: keys } },
    ({ node, input, effects }, nowMs) => {
      steps.push(`${input.kind} at ${node.own.name}, ${nowMs} ms: ${JSON.stringify(effects)}`)
    },
  )
  return { steps, violations }
}

// The control also makes handshakes and drops duplicates. A cluster without keys does neither, so its timing differs.
test.each(seeds)(
  'storm %i breaks no rule with a key, and encryption changes none of its effects',
  (seed) => {
    const [control, encrypted] = [run(seed, unencrypted), run(seed, encrypting)]
    expect(encrypted.violations).toEqual([])
    expect(encrypted.steps.find((step, i) => step !== control.steps[i])).toBeUndefined()
    expect(encrypted.steps.length).toBe(control.steps.length)
  },
  120_000,
)
