import { canonicalIp } from '../../../../src/lib/hosts.js'

test.each([
  ['0:0:0:0:0:0:0:1', '::1'],
  ['FE80::00:1', 'fe80::1'],
  ['fe80:0::1%eth0', 'fe80::1%eth0'],
  ['::FFFF:7f00:1', '127.0.0.1'],
  ['::ffff:127.0.0.1', '127.0.0.1'],
  ['127.0.0.1', '127.0.0.1'],
])('canonicalIp converts %s to %s', (ip, canonical) => {
  expect(canonicalIp(ip)).toBe(canonical)
})
