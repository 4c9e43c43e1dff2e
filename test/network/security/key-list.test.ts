import { inspect } from 'node:util'
import { isLeft, isRight } from 'fp-ts/lib/Either.js'
import { EMPTY, NEVER, type Observable, of, Subject, throwError } from 'rxjs'
import { createGossip } from '../../../src/api/create-gossip.js'
import type { Diagnostic } from '../../../src/core/events.js'
import { ConfigError, LifecycleError } from '../../../src/lib/errors.js'
import type { KeyTexts } from '../../../src/api/options/options.js'
import { generateKey } from '../../../src/network/security/key.js'
import { readKeys } from '../../../src/network/security/keyring.js'
import { VirtualCluster } from '../../support/virtual-cluster.js'

const key = generateKey()
const tooShort = key.slice(4)

describe('a list of keys', () => {
  test.each<[string, unknown, string]>([
    ['no list', key, 'must be a list of keys, not string'],
    ['an empty one', [], 'is empty; make one with "npx grapevine-rx key"'],
    ['a variable that is not set', [undefined], 'not undefined; is the environment variable set?'],
    ['a key that is too short', [key, tooShort], 'index 1: a key is 32 random bytes in base64 (44 characters), not 40'],
    ['a passphrase', ['correct horse battery staple'], 'a key is 32 random bytes in base64'],
  ])('refuses %s, with what to do, and without quoting it', (_, keys, message) => {
    const read = readKeys(keys)
    expect(isLeft(read) && read.left).toContain(message)
    expect(isLeft(read) && read.left).not.toContain(tooShort)
    expect(() => createGossip({ cluster: 'test', encryptionKeys: keys as string[] })).toThrow(ConfigError)
  })

  test('accepts keys as a file holds them, and "plain"', () => {
    expect(isRight(readKeys([`${key}\n`, 'plain']))).toBe(true)
  })
})

describe('a stream of key lists', () => {
  let cluster: VirtualCluster
  beforeEach(() => (cluster = new VirtualCluster()))
  afterEach(() => cluster.stop())

  test.each<[string, Observable<KeyTexts>, string]>([
    ['fails', throwError(() => new Error(key)), 'a stream that failed with Error'],
    ['completes without a list', EMPTY, 'a stream that completed without a list'],
    ['begins with a bad list', of([tooShort]), 'has no valid key at index 0'],
  ])('that %s makes start() reject', async (_, keys, message) => {
    const error: unknown = await cluster
      .make('a', { encryptionKeys: keys })
      .start()
      .catch((cause: unknown) => cause)
    expect(error).toBeInstanceOf(ConfigError)
    expect(String(error)).toContain(message)
    expect(inspect(error, { depth: 10 })).not.toContain(tooShort)
  })

  test('that has not emitted delays start(), which rejects on stop()', async () => {
    const node = cluster.make('a', { encryptionKeys: NEVER })
    const started = expect(node.start()).rejects.toThrow(LifecycleError)
    await node.stop()
    await started
  })

  test('that later fails or emits an invalid list is reported without its content', async () => {
    const keys = new Subject<KeyTexts>()
    const node = cluster.make('a', { encryptionKeys: keys })
    const diagnostics: Diagnostic[] = []
    node.diagnostics$.subscribe((diagnostic) => diagnostics.push(diagnostic))
    const started = node.start()
    keys.next([key])
    await started
    keys.next([])
    keys.next([tooShort])
    keys.error(new Error(key))
    expect(diagnostics.map(({ kind }) => kind)).toEqual(['keys', 'keys', 'keys'])
    expect(diagnostics[0]?.message).toContain('the keys from before stay in use')
    expect(inspect(diagnostics, { depth: 10 })).not.toContain(tooShort)
  })
})

test('printing a node reveals none of its keys', async () => {
  const cluster = new VirtualCluster()
  const node = await cluster.start('a', { encryptionKeys: [key] })
  const printed = inspect(node, { depth: Infinity, showHidden: true, maxArrayLength: null, maxStringLength: null })
  await cluster.stop()
  expect(printed).not.toContain(key)
  expect(printed).not.toContain(Buffer.from(key, 'base64').toString('hex').slice(0, 20))
})

describe('messages that are not encrypted', () => {
  const diagnosticsAt = async (host: string, keys?: KeyTexts): Promise<readonly string[]> => {
    const node = createGossip({ cluster: 'test', host, advertise: '10.0.0.1', encryptionKeys: keys })
    const kinds: string[] = []
    node.diagnostics$.subscribe(({ kind }) => kinds.push(kind))
    await node.start()
    await node.stop()
    return kinds
  }

  test('are reported once on a network', async () => expect(await diagnosticsAt('0.0.0.0')).toEqual(['unencrypted']))

  test.each([['plain'], [key]])('are not reported if "encryptionKeys" is set', async (...keys) =>
    expect(await diagnosticsAt('0.0.0.0', keys)).toEqual([]),
  )
})
