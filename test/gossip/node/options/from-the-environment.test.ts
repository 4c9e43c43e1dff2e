// Options often come from environment variables and secret files, which only hold text.
import * as E from 'fp-ts/lib/Either.js'
import { createJobs } from '../../../../src/features/jobs/index.js'
import { generateKey } from '../../../../src/gossip/network/security/keyring.js'
import { parseOptions } from '../../../../src/gossip/node/options/parse.js'
import { SimulatedCluster } from '../../../../src/tools/testing/index.js'

const parse = (options: object) => parseOptions({ cluster: 'orders', ...options })
const faultOf = (options: object): string => E.match(String, () => 'none')(parse(options))

test.each([
  [{ cluster: 'shop\r\n' }, { cluster: 'shop' }],
  [{ name: 'ada\r' }, { name: 'ada' }],
  [{ host: ' 10.0.0.1\n' }, { host: '10.0.0.1' }],
  [{ port: '7820-7821\r' }, { port: '7820-7821' }],
  [{ advertise: '\uFEFFada:7820\n' }, { advertise: 'ada:7820' }],
  [{ zone: 'east ' }, { zone: 'east' }],
  [{ roles: 'web, worker\n'.split(',') }, { roles: ['web', 'worker'] }],
])('%j means %j', (typed, clean) => {
  expect(faultOf(clean)).toBe('none')
  expect(parse(typed)).toEqual(parse(clean))
})

test('a cluster name keeps its spaces, so that the node can join peers that already use it', () => {
  expect(parse({ cluster: 'shop ' })).toMatchObject(E.right({ settings: { cluster: 'shop ' } }))
})

test('one entry of a seed list can hold several seeds', () => {
  expect(parse({ seeds: ['a:1, b:2\n', 'c:3'] })).toMatchObject(E.right({ seeds: [1, 2, 3].map((port) => ({ port })) }))
})

test.each([
  [{ roles: ['web,worker'] }, 'contains a comma'],
  [{ zone: ' \n' }, 'option "zone" must be a string of 1 to 255 characters'],
  [{ seeds: [' '] }, 'is not "host:port"'],
  [{ pauseToleranceMs: '5000' }, 'not "5000"; convert the string with Number()'],
  [{ observer: 'False' }, `not "False"; convert the string, as in text === 'true'`],
  [{ PORT: 7820 }, 'did you mean "port"?'],
])('%j is refused with its cause', (options, cause) => {
  expect(faultOf(options)).toContain(cause)
})

test.each([
  { cluster: '"shop"' },
  { name: "'ada'\r" },
  { zone: '"east"' },
  { roles: ['web', '"worker"'] },
  { roles: ['api', ...'"web, worker"'.split(',')] },
])('the quotes in %j are refused', (options) => {
  expect(faultOf(options)).toMatch(new RegExp(`^option "${Object.keys(options).join()}".*remove the quotes`))
})

test('a quote inside a name is text', () => {
  expect(faultOf({ cluster: "ada's", name: '"a" side', zone: 'rack 19"', roles: ["'90s", 'web'] })).toBe('none')
})

test('converting is not suggested for a number that would still be invalid', () => {
  expect(faultOf({ pauseToleranceMs: '5' })).toMatch(/not "5"$/)
})

test.each(['"KEY"', 'KEY,KEY', 'KEY\r\nKEY\r\n'])('the key entry %j is explained without quoting the key', (form) => {
  const key = generateKey()
  const fault = faultOf({ encryptionKeys: [form.replaceAll('KEY', key)] })
  expect(fault).toContain('give each key its own entry, without quotes')
  expect(fault).not.toContain(key)
})

test('a role with white space around it selects the same owners and runs the same jobs', async () => {
  const cluster = new SimulatedCluster()
  const role = 'worker '
  const gossip = cluster.start('a', { options: { roles: [role] } })
  const work = jest.fn()
  await cluster.settle(createJobs(gossip).once('migrate', work, { role }))
  expect(work).toHaveBeenCalledTimes(1)
  expect([gossip.owner('k', { role }), gossip.owner('k', { role: 'worker' })]).toEqual([gossip.name, gossip.name])
})
