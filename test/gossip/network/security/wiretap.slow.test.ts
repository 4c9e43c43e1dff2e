import { BehaviorSubject } from 'rxjs'
import { createGossip } from '../../../../src/gossip/node/gossip.js'
import type { Gossip } from '../../../../src/gossip/node/contract/types.js'
import { generateKey, readKey } from '../../../../src/gossip/network/security/keyring.js'
import type { Transport } from '../../../../src/gossip/network/transport/transport.js'
import { nssocketTransport } from '../../../../src/gossip/network/transport/tcp/transport.js'
import { tcpProxy } from '../transport/proxies.js'
import { cleanUp, closeAll, next } from '../transport/sockets.js'

afterEach(closeAll)

const secrets = ['the-cluster-name', 'the-value', 'the-key', 'the-peer-name']
const [clusterName, value, key, name] = secrets as [string, string, string, string]
const host = '127.0.0.1'

const startNode = async (
  options: object,
  transport: Transport = nssocketTransport(),
): Promise<Gossip<Record<string, string>>> => {
  const gossip = createGossip({ cluster: clusterName, tuning: { roundIntervalMs: 100 }, ...options }, { transport })
  cleanUp(() => gossip.stop())
  await gossip.start()
  return gossip as unknown as Gossip<Record<string, string>>
}

describe('an eavesdropper', () => {
  test.each([
    ['can read everything without keys (control case)', undefined],
    ["can't read names or values when the nodes use a key", [generateKey()]],
  ])('%s', async (_case, keys) => {
    const options = { encryptionKeys: keys }
    const first = await startNode({ ...options, name })
    first.set(key, value) // set before the second node joins, so the value is sent in the first reply
    const wire = await tcpProxy(() => first.address)
    const second = await startNode({ ...options, seeds: [wire.address] })
    await next(second.values$(key), ({ size }) => size > 0)
    await next(second.rounds$)
    const found = secrets.filter((secret) => wire.heard().includes(secret))
    expect(wire.heard().length).toBeGreaterThan(100)
    expect(found).toEqual(keys === undefined ? secrets : [])
  })

  test("sees a key's id, but not the key itself, while nodes still send plaintext", async () => {
    const newKey = generateKey()
    const options = { encryptionKeys: ['plain', newKey] }
    const first = await startNode(options)
    first.set(key, value)
    const wire = await tcpProxy(() => first.address)
    const second = await startNode({ ...options, seeds: [wire.address] })
    await next(second.values$(key), ({ size }) => size > 0)
    const forms = [readKey(newKey)!.id, newKey, Buffer.from(newKey, 'base64').toString('hex')]
    expect(forms.map((form) => wire.heard().includes(form))).toEqual([true, false, false])
  })

  test("can't read values on existing connections once the nodes switch to a key", async () => {
    const newKey = generateKey()
    const keys = new BehaviorSubject(['plain'])
    const startTapped = async (seeds: readonly string[]) => {
      const inner = nssocketTransport()
      let bound = { host, port: 1 }
      const listen: Transport['listen'] = async (sessions, bind) => {
        bound = await inner.listen(sessions, bind)
        return bound
      }
      const wire = await tcpProxy(() => bound)
      return {
        wire,
        node: await startNode({ encryptionKeys: keys, seeds, advertise: wire.address }, { ...inner, listen }),
      }
    }
    const first = await startTapped([])
    const second = await startTapped([first.wire.address])
    const isOverheard = async (text: string): Promise<boolean> => {
      first.node.set(key, text)
      await next(second.node.values$(key), (values) => values.get(first.node.name) === text)
      return [first, second].some(({ wire }) => wire.heard().includes(text))
    }
    expect(await isOverheard('before the key')).toBe(true)
    keys.next([newKey, 'plain'])
    expect(await isOverheard('under the key')).toBe(false)
  })
})

describe('with mismatched keys,', () => {
  const oneKey = generateKey()
  const otherKey = generateKey()
  test('every process that joins from the same host is told why it was rejected', async () => {
    const seed = await startNode({ encryptionKeys: [oneKey] })
    const options = {
      encryptionKeys: [otherKey],
      seeds: [`${host}:${seed.address.port}`],
    }
    for (let i = 0; i < 2; i++) {
      const newcomer = createGossip({ cluster: clusterName, ...options })
      cleanUp(() => newcomer.stop())
      const [told] = await Promise.all([next(newcomer.diagnostics$), newcomer.start()])
      expect(told).toMatchObject({ kind: 'refused-by-peer' })
    }
  })

  test.each([
    ['different keys', [oneKey], [otherKey]],
    ['only the seed has a key', [oneKey], undefined],
    ['only the joining node has a key', undefined, [otherKey]],
  ])('nodes reject each other and both report why (%s)', async (_case, keys, otherKeys) => {
    const seed = await startNode({ encryptionKeys: keys })
    const refused = next(seed.diagnostics$, ({ kind }) => kind === 'other-key')
    const seeds = [`${host}:${seed.address.port}`]
    const outsider = createGossip({ cluster: clusterName, encryptionKeys: otherKeys, seeds })
    cleanUp(() => outsider.stop())
    const told = next(outsider.diagnostics$, ({ kind }) => kind === 'refused-by-peer')
    await outsider.start()
    for (const { message } of [await refused, await told]) {
      for (const used of [keys, otherKeys]) {
        expect(message).toContain(used === undefined ? '' : readKey(used[0] as string)!.id)
        expect(message).toContain('give all nodes the same "encryptionKeys"')
      }
    }
    expect([seed.peers.size, outsider.peers.size]).toEqual([0, 0])
  })
})
