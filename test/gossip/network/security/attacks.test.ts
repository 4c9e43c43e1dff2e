import { generateKey } from '../../../../src/gossip/network/security/keyring.js'
import { attacker, names, Scene } from './scene.js'

const attacks: readonly (readonly [string, (scene: Scene) => void])[] = [
  [
    'sends a digest to read values from the reply',
    (scene) => {
      const type = 'digest'
      const sender = { name: 'x', address: attacker, generation: scene.sender('a').generation }
      scene.say({ type, cluster: 'simulation', sender, exchange: 1, to: 'a:7000', complete: true, rows: [] })
    },
  ],
  [
    'announces fake peers',
    (scene) => {
      for (let i = 0; i < 50; i++) {
        const invented = { ...scene.sender('b'), name: `invented-${i}`, address: { host: 'victim', port: i + 1 } }
        scene.forge('b', invented, invented)
      }
    },
  ],
  ['forges a heartbeat to make a peer appear to restart', (scene) => scene.forge('c', { heartbeat: 1_000_000 })],
  [
    "forges a peer's address to intercept its messages",
    (scene) => {
      for (let i = 0; i < 20; i++) {
        scene.say({
          type: 'deltas',
          cluster: 'simulation',
          sender: { ...scene.sender('b'), address: attacker },
          deltas: [],
        })
        scene.cluster.advanceBy(20)
        scene.cluster.gossip('a').set('secret', i)
      }
    },
  ],
  ['forges a leave message', (scene) => scene.forge('b', { status: 'left' })],
  [
    'forges a write',
    (scene) => {
      const version = scene.cluster.node('b').own.maxVersion + 1
      const entry = { key: 'owner', version, kind: 'set', value: 'you', remainingMs: Infinity, bytes: 0 } as const
      scene.forge('b', { toVersion: version, senderMaxVersion: version, entries: [entry] })
    },
  ],
]

describe.each(attacks)('an attacker on the network who %s', (_, attack) => {
  test.each([
    ['succeeds without keys (control case)', undefined, false],
    ['fails with a key', [generateKey()], true],
  ])('%s', (_case, keys, isUnharmed) => {
    const scene = new Scene(keys)
    expect(scene.isUnharmed).toBe(true)
    attack(scene)
    scene.cluster.advanceBy(1000)
    expect(scene.isUnharmed).toBe(isUnharmed)
  })
})

test.each([
  ['succeeds without keys (control case)', undefined, false],
  ['fails with a key', [generateKey()], true],
])('forcing a name conflict by claiming a newer generation of every node %s [slow]', (_, keys, isUnharmed) => {
  const scene = new Scene(keys)
  const claimed = names.map((host) => {
    const { name, generation } = scene.sender(host)
    return { name, address: attacker, generation: generation + 60_000 * 1024 }
  })
  const cluster = 'simulation'
  const refusal = { type: 'refusal', cluster, reason: 'name', expected: 'attacker', received: 'node' } as const
  scene.answerAs((exchange) => claimed.map((sender) => ({ ...refusal, sender, exchange })))
  for (const sender of claimed) scene.forge('a', { ...sender, heartbeat: 1 }, sender)
  for (let i = 0; i < 30 && scene.cluster.names.length === 3; i++) {
    for (const sender of claimed) {
      const { name, generation } = sender
      const versions = { maxVersion: 0, gcVersion: 0, ageMs: 0 }
      const rows = [{ name, generation, heartbeat: i + 1, status: 'alive', ...versions }] as const
      scene.say({ type: 'digest', cluster, sender, exchange: i + 1, to: 'node:7000', complete: false, rows })
    }
    scene.cluster.advanceBy(500)
  }
  expect(scene.cluster.names.length === 3).toBe(isUnharmed)
  if (isUnharmed) expect(scene.isUnharmed).toBe(true)
})
