import { type Platform, Scenario } from '../../../bench/growth/scenario.js'
import { simulatedPlatform } from '../../../bench/growth/simulated.js'
import type { Store } from '../../../src/features/storage/index.js'
import { memoryStore } from '../../../src/tools/testing/index.js'
import { runNode } from '../../support/processes.js'

const run = (platform: Platform) => new Scenario(platform, 3, 2000).run()

beforeEach(() => void jest.spyOn(console, 'error').mockImplementation(() => undefined))
afterEach(() => void jest.restoreAllMocks())

test('the growth benchmark runs its scenario on both simulated clusters and real processes', async () => {
  const { stdout } = await runNode(['bench/run.mjs', '--growth', '--quick'])
  expect(stdout.match(/lost machine: its processes +\| 1 /g)).toHaveLength(3)
  expect(stdout.match(/completed requests +\| [1-9]/g)).toHaveLength(2)
})

test("the growth benchmark fails if a process that the scenario didn't stop is declared failed", async () => {
  const platform = simulatedPlatform(undefined)
  const loseMachine = (): void => platform.loseMachine('machine-2')
  await expect(run({ ...platform, loseMachine, socketsOf: () => 0 })).rejects.toThrow('false failure of process-4')
})

test('the growth benchmark fails if the database loses committed writes', async () => {
  const store: Store = { ...memoryStore(), save: (_type, writes) => writes.map(({ id }) => id) }
  await expect(run(simulatedPlatform(store))).rejects.toThrow(/counter|store-mismatch/)
})
