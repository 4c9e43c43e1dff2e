import { left } from 'fp-ts/lib/Either.js'
import { generateKey, idOf, Keyring, readKey, readKeys } from '../../../../src/gossip/network/security/keyring.js'

const key = generateKey()
const advice = 'generate a key with "npx grapevine-rx key"'
const wrongLength = (length: number): string =>
  `a key must be 32 random bytes in base64 (44 characters), not ${length} characters; ${advice}`

test('readKeys accepts "plain" and a key with a trailing newline', () => {
  expect(readKeys([`${key}\n`, 'plain'])).toHaveProperty('right', [readKey(key), 'plain'])
})

test.each<[string, unknown, string]>([
  ["a key that isn't in a list", key, `must be a list of keys, not string; ${advice}`],
  ['an empty list', [], `is empty; ${advice}, or use ["plain"] to send unencrypted messages`],
])('readKeys rejects %s and suggests a fix', (_, keys, message) => {
  expect(readKeys(keys)).toEqual(left(message))
})

test.each<[string, unknown, string]>([
  [
    'an unset environment variable',
    undefined,
    'a key must be a string, not undefined; is the environment variable set?',
  ],
  ['null', null, 'a key must be a string, not null'],
  ['a short key', `${key.slice(4)}\n`, wrongLength(40)],
  ['two concatenated keys', key + key, wrongLength(88)],
  ['a passphrase', 'correct horse battery staple', wrongLength(28)],
])('readKeys rejects a list containing %s, without quoting the entry', (_, entry, message) => {
  expect(readKeys([key, entry])).toEqual(left(`has an invalid key at index 1: ${message}`))
})

test('a keyring sends with its first key, and accepts only the listed keys', () => {
  const first = readKey(key)!
  const second = readKey(generateKey())!
  const keyring = new Keyring([first, second])
  expect([idOf(keyring.sending), keyring.find(second.id), keyring.acceptsPlain]).toEqual([first.id, second, false])
  keyring.keys = ['plain', first]
  expect([idOf(keyring.sending), keyring.find(second.id), keyring.acceptsPlain]).toEqual(['plain', undefined, true])
})

// These values must stay the same across versions. They were computed with Python's hashlib and hmac.
test("a key's id and derived secret match the test vector", () => {
  const known = readKey('AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=')!
  expect([known.id, known.idBytes.toString('hex')]).toEqual(['3fe0f00b', '3fe0f00b'])
  expect(known.secretOf('0a'.repeat(16), 'gossip dialler').export().toString('hex')).toBe(
    'd7c24f2b844acaa5070fb5183d59eb90b251ffecbda50e4e0a89d7a1b6ed0823',
  )
})
