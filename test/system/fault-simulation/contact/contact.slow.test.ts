import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { buildSync } from 'esbuild'
import type { createGossip } from '../../../../src/gossip/index.js'
import { extractRelease, oldestCompatibleRelease } from '../../../compatibility/releases/builds.js'
import { runMutant } from '../mutants/run.js'
import { seedsUpTo, violationsIn } from './histories.js'
import { mutants } from './mutants.js'

test.each([
  ['cuts', 6, 'the smaller side reads false in time and stays false, and the larger side stays true'],
  ['firewalls', 4, 'every node stays true behind a one-way firewall, and still reads false in time after a cut'],
  ['refills', 4, "a side without a majority turns true a minute after it's refilled or restarted, and no sooner"],
  ['pauses', 6, 'the getter is false right after a long pause or a suspend'],
  ['changes', 4, 'deploys, scale-downs and crashes cause no false alarm'],
  ['losses', 3, '5% packet loss causes no false alarm'],
  ['silences', 2, "nothing is sent until it's called"],
] as const)(
  'watchContact in %s (%i random histories): %s',
  async (kind, seeds, _) => expect(await violationsIn(kind, seedsUpTo(seeds))).toEqual([]),
  600_000,
)

// Simulating 50 watchers takes too long for CI, so `main.ts` does that.
test.each([
  { size: 2, seeds: 4 },
  { size: 20, seeds: 1 },
  { size: 50, seeds: 1, watchingShare: 0.1 },
])(
  'watchContact reads false in time after a random cut among $size nodes',
  async ({ seeds, ...setup }) => expect(await violationsIn('cuts', seedsUpTo(seeds), setup)).toEqual([]),
  600_000,
)

describe('watchContact among peers of the oldest compatible release', () => {
  let folder: string
  let createOld: typeof createGossip
  beforeAll(() => {
    mkdirSync('node_modules/.cache', { recursive: true })
    folder = mkdtempSync(resolve('node_modules/.cache/contact-'))
    extractRelease(oldestCompatibleRelease, join(folder, 'release'))
    const outfile = join(folder, 'gossip.cjs')
    const entryPoints = [join(folder, 'release/src/gossip/index.ts')]
    buildSync({ entryPoints, outfile, bundle: true, platform: 'node', packages: 'external', logLevel: 'error' })
    const old = jest.requireActual<{ createGossip: typeof createGossip }>(outfile)
    createOld = old.createGossip
  }, 120_000)
  afterAll(() => rmSync(folder, { recursive: true }))

  test.each(['cuts', 'firewalls', 'refills', 'pauses', 'changes', 'losses'] as const)(
    'keeps its promises in random %s',
    async (kind) => expect(await violationsIn(kind, seedsUpTo(2), { createOld, size: 5 })).toEqual([]),
    600_000,
  )
})

test.each(mutants)(
  'random $kind catch the mutant $name',
  async (mutant) => {
    const contents = `import { isViolated } from './histories.js'
      const { kind, rule, size } = ${JSON.stringify(mutant)}
      process.stdout.write(String(await isViolated(kind, 100, rule, { size })))`
    expect(await runMutant(mutant, { stdin: { contents, resolveDir: __dirname } })).toBe('true')
  },
  600_000,
)
