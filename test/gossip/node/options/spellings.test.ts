// Input as people type it must mean the same as its clean form, or be refused with the cause.
import * as E from 'fp-ts/lib/Either.js'
import { idOf, readKeys } from '../../../../src/gossip/network/security/keyring.js'
import { parseAddresses } from '../../../../src/gossip/node/options/addresses.js'
import { SimulatedCluster } from '../../../../src/tools/testing/index.js'

test.each([['a:1, b:2'], ['a:1;b:2;'], ['a:1\r\nb:2\r\n'], ['a:1 b:2'], ['tcp://a:1,TCP://b:2/'], [['a:1', ' b:2\r']]])(
  'the seeds %j are two addresses',
  (seeds) => {
    const addresses = [
      { host: 'a', port: 1 },
      { host: 'b', port: 2 },
    ]
    expect(parseAddresses({ seeds })).toMatchObject(E.right({ seeds: addresses }))
  },
)

test.each([[['']], ['http://a:1'], ['a: 1']])('the seeds %j are refused', (seeds) => {
  expect(parseAddresses({ seeds })).toEqual(E.left(expect.stringContaining('is not "host:port"')))
})

test('a bare port is not taken for a host to advertise', () => {
  expect(parseAddresses({ advertise: '25001' })).toEqual(E.left(expect.stringContaining('not just the port 25001')))
})

describe('encryption keys', () => {
  const bytes = Buffer.alloc(32, 0xfb)
  const idsOf = (key: string) => E.map((keys: readonly Parameters<typeof idOf>[0][]) => keys.map(idOf))(readKeys([key]))

  test.each([bytes.toString('base64url'), `${bytes.toString('base64url')}=\r\n`, bytes.toString('hex').toUpperCase()])(
    '%j is the same key as its base64',
    (key) => {
      expect(idsOf(key)).toEqual(E.right([expect.anything()]))
      expect(idsOf(key)).toEqual(idsOf(bytes.toString('base64')))
    },
  )

  test.each(['plain\r\n', 'PLAIN'])('%j means plain', (key) => {
    expect(readKeys([key])).toEqual(E.right(['plain']))
  })

  test('text of the right length is not refused for its length', () => {
    expect(readKeys(['!'.repeat(44)])).toEqual(E.left(expect.stringContaining('other text of that length')))
  })
})

describe('an expiry', () => {
  const outcomeOf = (expiryAt: (nowMs: number) => number | Date) => {
    const cluster = new SimulatedCluster()
    const gossip = cluster.start('a')
    gossip.set('grant', 'old')
    try {
      gossip.set('grant', 'new', expiryAt(cluster.now()))
      return gossip.get('grant')
    } catch (error) {
      return `${gossip.get('grant') as string}, ${String(error)}`
    }
  }

  test('in the wrong unit is refused', () => {
    expect(outcomeOf((nowMs) => new Date(nowMs / 1000 + 60))).toMatch(/^old, ValueError.* made from Unix seconds/)
    expect(outcomeOf((nowMs) => nowMs * 1000)).toMatch(/^old, ValueError.* microseconds/)
    expect(outcomeOf((nowMs) => new Date(nowMs * 1000))).toMatch(/^old, ValueError.* microseconds/)
  })

  test('can be the first or the last date', () => {
    expect([outcomeOf(() => new Date(0)), outcomeOf(() => new Date(8.64e15))]).toEqual([undefined, 'new'])
  })
})

test('runUntil refuses arguments with which it would never return', async () => {
  const cluster = new SimulatedCluster()
  expect(() => cluster.runUntil(() => false, undefined as never)).toThrow('needs a time limit')
  await expect(cluster.runUntilAsync(() => false, 1000, 0)).rejects.toThrow('must be above 0')
})

test.each([
  { seeds: '[10.0.0.5]:7820,[orders]:7820-7821' },
  { seeds: ['tcp://[10.0.0.5]:7820'] },
  { seeds: 'srv://[10.0.0.2]:8600/orders' },
  { seeds: 'srv://[10.0.0.2]/orders' },
  { advertise: '[10.0.0.5]:7820' },
  { advertise: '[10.0.0.5]' },
])('%j means the same without the brackets around its host', (options) => {
  const bare = JSON.parse(JSON.stringify(options).replace(/\[([\w.]+)\]/g, '$1')) as object
  expect(parseAddresses(bare)).toMatchObject(E.right({}))
  expect(parseAddresses(options)).toEqual(parseAddresses(bare))
})

test.each(['[]:7820', '[undefined]:7820', '[10.0.0.5:7820', 'a[b]:7820', '[[a]]:7820'])(
  'the seed %s is refused',
  (seeds) => {
    expect(parseAddresses({ seeds })).toEqual(E.left(expect.stringContaining(seeds)))
  },
)
