// A callback's result is used or refused, never ignored. The table has a row for every callback in the public API.
import { createJobs } from 'grapevine-rx/jobs'
import { SimulatedCluster } from 'grapevine-rx/testing'
import ts from 'typescript'
import { exemptRows } from './callbacks/exempt.js'
import { featureRows } from './callbacks/features.js'
import { frameworkRows } from './callbacks/frameworks.js'
import { nodeRows, unlistedNodeRows } from './callbacks/node.js'
import { forms, formsOf, type Later } from './callbacks/row.js'
import { testingRows } from './callbacks/testing.js'
import { callbacksOf, publicApi } from './public-api.js'

const rows = { ...nodeRows, ...featureRows, ...testingRows, ...exemptRows }

const cases = Object.entries({ ...rows, ...unlistedNodeRows }).flatMap(([name, rowsOfName]) =>
  [rowsOfName]
    .flat()
    .flatMap((row) => (row.treatment === 'exempt' ? [] : formsOf(row).map((form) => ({ name, form, ...row })))),
)

test.each(cases)('$name: $treatment, given $form', async ({ form, observe, outcome }) => {
  expect(await observe(forms[form] as Later)).toEqual(outcome)
  await new Promise(setImmediate) // lets an unhandled rejection surface during this test
})

describe('the table of callbacks', () => {
  const names = Object.keys({ ...rows, ...frameworkRows })
  const callbacks = callbacksOf(publicApi)
  const covers = (name: string, callback: string): boolean =>
    name.endsWith('.*')
      ? callback.startsWith(name.slice(0, -1)) && !callback.slice(name.length).includes('(')
      : callback === name

  it('has a row for every callback in the API report', () => {
    expect(callbacks.filter((callback) => !names.some((name) => covers(name, callback)))).toEqual([])
  })

  it("has no row for a callback that doesn't exist", () => {
    expect(names.filter((name) => !callbacks.some((callback) => covers(name, callback)))).toEqual([])
  })
})

test("callbacksOf finds functions in parameters, options and aliases, but not the library's own methods", () => {
  const api = `
    type Filter = 'all' | ((key: string) => boolean)
    interface Hooks { onStart?(): void }
    interface Options extends Hooks { keys: Filter; nested?: { pick: Filter }; again: Options['keys']; port: number }
    interface Thing { close(): void; each(visit: () => void): void }
    const create: (options: Partial<Options>) => Thing
    const OnThing: () => MethodDecorator`
  expect(callbacksOf(ts.createSourceFile('api.d.ts', api, ts.ScriptTarget.Latest, true))).toEqual([
    '@OnThing',
    'Hooks.onStart',
    'Options.again',
    'Options.keys',
    'Options.nested.pick',
    'Thing.each(visit)',
  ])
})

/** Creates an object that has every method, as mocking libraries do. */
const autoMock = (): object =>
  new Proxy({}, { get: (_, name) => (name === 'then' || typeof name === 'symbol' ? undefined : autoMock) })

test("delayReady doesn't mistake an automatic mock for an Observable that never completes", async () => {
  const cluster = new SimulatedCluster()
  const gossip = cluster.prepare('a')
  gossip.delayReady('the cache', Promise.resolve(autoMock()))
  cluster.run('a')
  await cluster.advanceByAsync(1000)
  expect(gossip.status).toBe('ready')
})

test.each([
  ['an automatic mock', autoMock],
  ['an object with a schedule method, like a scheduler', () => ({ schedule: () => undefined })],
])('a job finishes if it resolves with %s', async (_, result) => {
  const cluster = new SimulatedCluster()
  const jobs = createJobs(cluster.start('a'))
  await expect(cluster.settle(jobs.once('set up', () => Promise.resolve(result())))).resolves.toBeUndefined()
})
