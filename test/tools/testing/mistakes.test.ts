// If the simulator ignored one of these mistakes, a test would pass without the fault that it meant to inject.
import { NEVER } from 'rxjs'
import { SimulatedCluster, withCluster } from '../../../src/tools/testing/index.js'

test.each([
  [{ sed: 7 }, 'did you mean "seed"?'],
  [{ seed: NaN }, 'option "seed" must be a number'],
  [{ latencyMs: 50 }, 'has no option "latencyMs"'],
  [{ encode: 'true' }, 'option "encode" must be true or false'],
  [{ link: { latency: 50 } }, 'did you mean "latencyMs"?'],
  [{ link: { latencyMs: '50' } }, 'convert the string with Number()'],
  [{ link: { loss: 5 } }, 'option "loss" must be a number from 0 to 1'],
])('SimulatedCluster and withCluster refuse %j', (options, message) => {
  expect(() => new SimulatedCluster(options as never)).toThrow(message)
  expect(() => withCluster({ columnMs: 1000, ...(options as object) }, () => undefined)).toThrow(message)
})

test.each<[string, (cluster: SimulatedCluster) => unknown, string]>([
  ['advanceBy with a string', (cluster) => cluster.advanceBy('1000' as never), 'must be a number of milliseconds'],
  ['advanceByAsync without a time', (cluster) => cluster.advanceByAsync(undefined as never), 'not undefined'],
  ['a clock step in a string', (cluster) => cluster.time('a').step('5' as never), 'must be a number of milliseconds'],
  ['a clock offset in a string', (cluster) => cluster.start('b', { clockOffsetMs: '5' as never }), '"clockOffsetMs"'],
  ['one seed without a list', (cluster) => cluster.start('b', { seeds: 'a' as never }), 'must be a list of names'],
  ['a partition without lists', ({ network }) => network.partition('a' as never), 'must be a list of names'],
  ['a loss in percent for all links', ({ network }) => network.setLinks({ loss: 30 }), 'from 0 to 1'],
  ['a misspelled condition for one link', ({ network }) => network.setLink('a', 'b', { los: 1 } as never), '"loss"?'],
])('%s is refused, and time stays as it was', async (_, mistake, message) => {
  const cluster = new SimulatedCluster()
  cluster.start('a')
  await expect(Promise.resolve(cluster).then(mistake)).rejects.toThrow(message)
  expect(cluster.scheduler.now()).toBe(0)
})

test('expectStream refuses a misspelled option', () => {
  expect(() =>
    withCluster(
      { nodes: ['a'], columnMs: 1000 },
      ({ expectStream }) => void expectStream(NEVER, { within: 5 } as never),
    ),
  ).toThrow('did you mean "withinMs"?')
})

test('a seed from the environment gives the same run as its number', () => {
  expect(new SimulatedCluster({ seed: '7' as never }).random()).toBe(new SimulatedCluster({ seed: 7 }).random())
})
