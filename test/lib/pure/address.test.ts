import * as fc from 'fast-check'
import {
  type Address,
  formatAddress,
  hostOf,
  isAddress,
  isDialable,
  parseAddress,
} from '../../../src/lib/pure/address.js'

describe('an address', () => {
  it.each([
    ['example.org:80', { host: 'example.org', port: 80 }],
    ['10.0.0.1:65535', { host: '10.0.0.1', port: 65_535 }],
    ['node_1-a:0', { host: 'node_1-a', port: 0 }],
    ['[::1]:9000', { host: '::1', port: 9000 }],
    ['[fe80::1%eth0]:1', { host: 'fe80::1%eth0', port: 1 }],
  ])('written as %s is parsed and formatted back unchanged', (text, address) => {
    expect(parseAddress(text)).toEqual(address)
    expect(formatAddress(address)).toBe(text)
  })

  it.each([
    ['no characters', ''],
    ['no port', 'host'],
    ['an empty port', 'host:'],
    ['no host', ':80'],
    ['empty brackets', '[]:80'],
    ['a port out of range', 'host:65536'],
    ['a negative port', 'host:-1'],
    ['a fractional port', 'host:1.5'],
    ['an IPv6 host without brackets', '::1:9000'],
    ['a hostname in brackets', '[host]:80'],
    ['whitespace', 'ho st:80'],
    ['a trailing newline', 'host:80\n'],
    ['a path', 'host/x:80'],
    ['a host that is too long', `${'x'.repeat(254)}:80`],
    ['100,000 characters', 'x'.repeat(100_000)],
  ])('with %s is invalid', (_, text) => {
    expect(parseAddress(text)).toBeUndefined()
  })

  it('round-trips through formatAddress and parseAddress for any host and port', async () => {
    const host = fc.oneof(fc.domain(), fc.ipV4(), fc.ipV6())
    await fc.assert(
      fc.property(fc.record({ host, port: fc.nat(65_535) }), (address) => {
        expect(parseAddress(formatAddress(address))).toEqual(address)
      }),
    )
  })

  it('with port 0 is valid but not dialable', () => {
    expect(isAddress({ host: 'a', port: 0 })).toBe(true)
    expect(isDialable({ host: 'a', port: 0 })).toBe(false)
    expect(isDialable({ host: 'a', port: 1 })).toBe(true)
  })

  it.each([65_536, -1, 1.5, NaN, Infinity])('with port %p is invalid', (port) => {
    expect(isAddress({ host: 'a', port })).toBe(false)
  })
})

test.each([
  ['10.0.0.1:9000', '10.0.0.1'],
  ['[::1]:41000', '[::1]'],
  ['db-1.example:9000', 'db-1.example'],
])('hostOf(%s) returns %s', (text, host) => {
  expect(hostOf(text)).toBe(host)
})

test('parseAddress caches its results, and stays correct when the cache overflows', () => {
  const texts = Array.from({ length: 10_000 }, (_, i) => `10.0.${i >> 8}.${i & 255}:${1 + i}`)
  expect(parseAddress('10.0.0.1:2')).toBe(parseAddress('10.0.0.1:2'))
  for (let turn = 0; turn < 2; turn++) {
    expect(texts.map((text) => formatAddress(parseAddress(text) as Address))).toEqual(texts)
  }
})

test('parseAddress still rejects an invalid address the second time it sees it', () => {
  for (let turn = 0; turn < 2; turn++) expect(parseAddress('10.0.0.1:99999')).toBeUndefined()
})

test('parseAddress still returns the right ports after its cache overflows', () => {
  const ports = [...Array(5000).keys(), ...Array(5000).keys()]
  expect(ports.filter((port) => parseAddress(`host:${port}`)?.port !== port)).toEqual([])
})
