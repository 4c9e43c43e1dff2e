import fc from 'fast-check'
import { generateKey, readKey } from '../../../src/network/security/key.js'
import { Keyring } from '../../../src/network/security/keyring.js'
import { readFrame } from '../../../src/network/security/sealed-frame.js'
import { SealingCodec } from '../../../src/network/security/sealing-codec.js'
import { numbered } from '../../../src/testing/conformance/messages.js'
import { jsonCodec } from '../../../src/network/wire/codec.js'

const keys = [readKey(generateKey())!, readKey(generateKey())!] as const
const json = jsonCodec()
const message = numbered(1)
const [runs, phasesPerRun, messagesPerPhase] = [10, 50, 2000]

const phase = fc.record({
  key: fc.constantFrom(...keys),
  clockStepMs: fc.oneof(fc.integer({ min: -3, max: 3 }), fc.integer()),
})

test('no nonce repeats under one secret in a million messages with key changes, clock steps and restarts', () => {
  const used = new Set<string>()
  fc.assert(
    fc.property(fc.array(phase, { minLength: phasesPerRun, maxLength: phasesPerRun }), (phases) => {
      let wallMs = 1_790_000_000_000
      const keyring = new Keyring(keys)
      const codec = new SealingCodec(json, keyring, () => wallMs)
      const usedBefore = used.size
      for (const { key, clockStepMs } of phases) {
        keyring.keys = [key]
        wallMs += clockStepMs
        for (let i = 0; i < messagesPerPhase; i++) {
          const { keyId, salt, counter } = readFrame(codec.encode(message) as Buffer)!
          used.add([keyId, salt, counter].join())
        }
      }
      expect(used.size - usedBefore).toBe(phasesPerRun * messagesPerPhase)
    }),
    { numRuns: runs, endOnFailure: true },
  )
  expect(used.size).toBe(1_000_000)
}, 120_000)
