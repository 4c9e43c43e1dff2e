import { ConfigError } from '../../../../src/lib/errors.js'
import { completeNssocketOptions, nssocketDefaults } from '../../../../src/gossip/network/transport/tcp/options.js'
import { nssocketTransport } from '../../../../src/gossip/network/transport/tcp/transport.js'

const absent = (defaults: object): object => Object.fromEntries(Object.keys(defaults).map((name) => [name, undefined]))

test('a transport option set to undefined falls back to its default', () => {
  expect(completeNssocketOptions(absent(nssocketDefaults))).toEqual(nssocketDefaults)
})

test('an explicit transport option overrides its default', () => {
  const { random, ...others } = completeNssocketOptions({ lingerMs: 1, random: () => 0 })
  expect({ ...others, random: random() }).toEqual({ ...nssocketDefaults, lingerMs: 1, random: 0 })
})

describe('nssocketTransport rejects', () => {
  const name = 'nssocketTransport'
  test.each<[string, unknown, string]>([
    ['an unknown option', { longerMs: 5 }, `${name} has no option "longerMs"; did you mean "lingerMs"?`],
    ['an unknown option with no close match', { nagle: true }, `${name} has no option "nagle"`],
    ['an option named toString', { toString: 1 }, `${name} has no option "toString"`],
    ['an option named __proto__', JSON.parse('{"__proto__":1}'), `${name} has no option "__proto__"`],
    [
      'a string for a numeric option',
      { lingerMs: '1' },
      `option "lingerMs" must be a whole number from 1 to 2147483647, not "1"`,
    ],
    [
      'NaN for a numeric option',
      { lingerMs: NaN },
      `option "lingerMs" must be a whole number from 1 to 2147483647, not NaN`,
    ],
    [
      'null for a numeric option',
      { lingerMs: null },
      `option "lingerMs" must be a whole number from 1 to 2147483647, not null`,
    ],
    ['a number for a function option', { lookup: 1 }, `option "lookup" must be a function, not 1`],
    ['null for a function option', { random: null }, `option "random" must be a function, not null`],
    ['a named function for a numeric option', { lingerMs: Math.max }, 'to 2147483647, not the function max'],
    ['an anonymous function for a numeric option', { lingerMs: [() => 1][0] }, 'to 2147483647, not a function'],
    ['null instead of an options object', null, `the options for ${name} must be an object, not null`],
    ['a string instead of an options object', 'fast', `the options for ${name} must be an object, not a string`],
  ])('%s', (_, options, message) => {
    expect(() => nssocketTransport(options as never)).toThrow(ConfigError)
    expect(() => nssocketTransport(options as never)).toThrow(message)
  })
})

test('nssocketTransport suggests "tls" for a typo, even though that option has no default', () => {
  expect(() => nssocketTransport({ tlss: {} } as never)).toThrow('did you mean "tls"?')
})
