// `STORMS=200 npx jest test/security/storms` runs more of them.
import { generateKey } from '../../src/security/key.js'
import { drawStorm, runStorm } from '../storms/storm/index.js'

const key = generateKey()
const seeds = Array.from({ length: Number(process.env['STORMS'] ?? 3) }, (_, i) => i + 1)

const run = (seed: number, keys: readonly string[]) => {
  const storm = drawStorm(seed)
  // With a limited bandwidth, the longer encrypted messages would arrive later.
  const actions = storm.actions.map((action) =>
    'rule' in action ? { ...action, rule: { ...action.rule, bytesPerSecond: Infinity } } : action,
  )
  const steps: string[] = []
  const { violations } = runStorm(
    { ...storm, actions, options: { ...storm.options, keys } },
    ({ node, input, effects }, nowMs) => {
      steps.push(`${input.kind} at ${node.own.name}, ${nowMs} ms: ${effects.map(({ kind }) => kind).join()}`)
    },
  )
  return { steps, violations }
}

// Storms duplicate messages and set clocks back. Replay protection drops such messages, and from there on the runs differ.
test.each(seeds)(
  'storm %i breaks no rule with a key, and has the same effects until a message counts as a replay',
  (seed) => {
    const [plain, encrypted] = [run(seed, ['plain', key]), run(seed, [key, 'plain'])]
    expect(encrypted.violations).toEqual([])
    const firstDifference = encrypted.steps.find((step, i) => step !== plain.steps[i])
    expect(firstDifference ?? 'none').toMatch(/^(none|undecodable)/)
  },
  120_000,
)
