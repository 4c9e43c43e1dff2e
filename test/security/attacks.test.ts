import { isLeft, isRight } from 'fp-ts/lib/Either.js'
import type { MembershipEvent } from '../../src/core/events.js'
import type { Codec, Encoded } from '../../src/core/messages/codec.js'
import type { Delta, Message, Sender } from '../../src/core/messages/message.js'
import { generateKey } from '../../src/security/key.js'
import { plainCodec } from '../../src/security/plain-codec.js'
import { SimulatedCluster } from '../../src/testing/simulated-cluster.js'
import { jsonCodec } from '../../src/wire/codec.js'
import { wideBounds } from '../wire/arbitraries.js'

const names = ['a', 'b', 'c'] as const
const nameOf = (host: string): string => `${host}:7000`
const attacker = { host: 'attacker', port: 1 }
const codec = plainCodec(jsonCodec(wideBounds))

/** Three nodes that know each other, and somebody else on their network. */
class Scene {
  readonly cluster: SimulatedCluster
  readonly events: MembershipEvent[] = []
  /** What each node has sent since the start, as it travelled. */
  readonly recorded: { readonly from: string; readonly encoded: Encoded }[] = []
  /** Whether the attacker has read a value. */
  isRead = false
  #toSend: Encoded = ''
  readonly #transport

  constructor(keys: readonly string[] | undefined) {
    this.cluster = new SimulatedCluster({ encode: true, options: { keys } })
    this.cluster.network.tap((_, from, _to, encoded) => this.recorded.push({ from: from.host, encoded: encoded! }))
    for (const node of this.cluster.startMany(names)) node.set('owner', 'me')
    this.cluster.advanceBy(10_000)
    const { membership$ } = this.cluster.gossip('a')
    membership$.subscribe((event) => this.events.push(event))
    this.#transport = this.cluster.network.transport()
    const sends: Codec = { ...codec, encode: () => this.#toSend }
    this.#transport.bind(sends, attacker)
    this.#transport.received$.subscribe(({ content }) => {
      this.isRead ||= isRight(content) && 'deltas' in content.right && content.right.deltas.length > 0
    })
  }

  /** The attacker answers each question that it can read. */
  answerAs(answers: (exchange: number) => readonly Message[]): void {
    this.#transport.received$.subscribe(({ content, reply }) => {
      if (isLeft(content) || content.right.type !== 'digest') return
      for (const answer of answers(content.right.exchange)) {
        this.#toSend = codec.encode(answer)
        reply(answer)
      }
    })
  }

  /** The attacker sends something to all nodes. */
  send(encoded: Encoded): void {
    this.#toSend = encoded
    const anything = { type: 'deltas', cluster: '', sender: this.sender('a'), deltas: [] } as const
    for (const host of names) this.#transport.send({ host, port: 7000 }, anything)
  }

  sender(host: string): Sender {
    const { name, address, generation } = this.cluster.node(host).own
    return { name, address, generation }
  }

  /** News of a peer, as if it were newer than all that is known of it. */
  forge(host: string, changes: Partial<Delta>, sender = this.sender('b')): void {
    const { heartbeat, maxVersion } = this.cluster.node(host).own
    const state = { heartbeat: heartbeat + 5, status: 'alive', ageMs: 0 } as const
    const map = {
      fromVersion: maxVersion,
      gcVersion: 0,
      toVersion: maxVersion,
      senderMaxVersion: maxVersion,
      entries: [],
    }
    const deltas = [{ ...this.sender(host), ...state, ...map, ...changes }]
    this.say({ type: 'news', cluster: 'simulation', sender, deltas })
  }

  say(message: Message): void {
    this.send(codec.encode(message))
  }

  /** Whether node `a` sees the cluster as it is. */
  get isUnharmed(): boolean {
    const a = this.cluster.gossip('a')
    const isWhole = a.peers.size === 2 && [...a.peers.values()].every(({ status }) => status === 'alive')
    const isTrue = names.slice(1).every((host) => a.value(nameOf(host), 'owner') === 'me')
    return !this.isRead && isWhole && isTrue && this.events.length === 0 && this.cluster.names.length === 3
  }
}

const attacks: readonly (readonly [string, (scene: Scene) => void])[] = [
  [
    'asks a question, and reads all values in the answer',
    (scene) => {
      const type = 'digest'
      const sender = { name: 'x', address: attacker, generation: scene.sender('a').generation }
      scene.say({ type, cluster: 'simulation', sender, exchange: 1, to: 'a:7000', complete: true, rows: [] })
    },
  ],
  [
    'announces peers that do not exist',
    (scene) => {
      for (let i = 0; i < 50; i++) {
        const invented = { ...scene.sender('b'), name: `invented-${i}`, address: { host: 'victim', port: i + 1 } }
        scene.forge('b', invented, invented)
      }
    },
  ],
  ['forges a heartbeat, which makes the peer seem to restart', (scene) => scene.forge('c', { heartbeat: 1_000_000 })],
  [
    'forges the address of a peer, to get its messages',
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
  ['forges a goodbye', (scene) => scene.forge('b', { status: 'left' })],
  [
    'forges a write',
    (scene) => {
      const version = scene.cluster.node('b').own.maxVersion + 1
      const entry = { key: 'owner', version, kind: 'set', value: 'you', remainingMs: Infinity, bytes: 0 } as const
      scene.forge('b', { toVersion: version, senderMaxVersion: version, entries: [entry] })
    },
  ],
]

describe.each(attacks)('somebody on the network who %s', (_, attack) => {
  test.each([
    ['succeeds without keys: the control', undefined, false],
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
  ['stops nodes without keys: the control', undefined, false],
  ['fails with a key', [generateKey()], true],
])('somebody who claims a later run of every name, and answers for it, %s', (_, keys, isUnharmed) => {
  const scene = new Scene(keys)
  const claimed = names.map((host) => {
    const { name, generation } = scene.sender(host)
    return { name, address: attacker, generation: generation + 60_000 * 1024 }
  })
  const cluster = 'simulation'
  scene.answerAs((exchange) =>
    claimed.map((sender) => ({ type: 'reply', cluster, sender, exchange, rows: [], deltas: [] })),
  )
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

describe('somebody who records messages and repeats them', () => {
  test('has no effect and gets no answer, however often', () => {
    const scene = new Scene([generateKey()])
    const answers: unknown[] = []
    scene.cluster.network.tap((message, _from, to) => to.host === attacker.host && answers.push(message))
    for (const { encoded } of scene.recorded.slice(0, 300)) scene.send(encoded)
    scene.cluster.advanceBy(1000)
    expect(answers).toEqual([])
    expect(scene.isUnharmed).toBe(true)
  })

  test('has no effect and gets no answer with a flipped bit', () => {
    const scene = new Scene([generateKey()])
    const answers: unknown[] = []
    scene.cluster.network.tap((message, _from, to) => to.host === attacker.host && answers.push(message))
    const original = Buffer.from(scene.recorded.at(-1)!.encoded)
    // A change in the first five bytes names another key, which gets the refusal of 9 bytes.
    for (let at = 5; at < original.length; at++) scene.send(original.map((byte, i) => (i === at ? byte ^ 1 : byte)))
    scene.cluster.advanceBy(1000)
    expect(answers).toEqual([])
    expect(scene.isUnharmed).toBe(true)
  })

  test('cannot bring a rumor to a node for which it was not meant', () => {
    const scene = new Scene([generateKey()])
    const { cluster } = scene
    const rumors: Encoded[] = []
    cluster.network.tap(({ type }, _from, to, encoded) => type === 'news' && to.host === 'c' && rumors.push(encoded!))
    cluster.network.partition(['b', 'c'])
    cluster.gossip('b').set('for', 'c')
    cluster.advanceBy(100)
    expect(rumors).not.toEqual([])
    for (const rumor of [...rumors]) scene.send(rumor)
    cluster.advanceBy(100)
    expect(cluster.gossip('a').value(nameOf('b'), 'for')).toBeUndefined()
  })

  test('brings no old peer back to a node that restarted with its clock set back', () => {
    const scene = new Scene([generateKey()])
    const { cluster, recorded } = scene
    const old = recorded.map(({ encoded }) => encoded)
    for (const name of names) cluster.crash(name)
    const a = cluster.start('a', { seeds: [], clockOffsetMs: -3_600_000 })
    for (const encoded of old) scene.send(encoded)
    cluster.advanceBy(5000)
    expect(a.peers.size).toBe(0)
  })

  test('cannot hide that a peer has failed', () => {
    const scene = new Scene([generateKey()])
    const recorded = scene.recorded.filter(({ from }) => from === 'b').map(({ encoded }) => encoded)
    scene.cluster.crash('b')
    for (let i = 0; i < 100 && scene.events.length === 0; i++) {
      for (const encoded of recorded.slice(-20)) scene.send(encoded)
      scene.cluster.advanceBy(100)
    }
    expect(scene.events).toMatchObject([{ kind: 'failed', peer: nameOf('b') }])
  })

  test('has no effect on a node that restarted, and brings no old peer back', () => {
    const scene = new Scene([generateKey()])
    const { cluster, recorded } = scene
    const old = recorded.map(({ encoded }) => encoded)
    for (const name of names) cluster.crash(name)
    cluster.advanceBy(1000)
    const a = cluster.start('a', { seeds: [] })
    const answers: unknown[] = []
    cluster.network.tap((message, _from, to) => to.host === attacker.host && answers.push(message))
    for (const encoded of old) scene.send(encoded)
    cluster.advanceBy(5000)
    expect(a.peers.size).toBe(0)
    expect(answers).toEqual([])
  })
})

test('a node whose clock is a day behind joins a cluster with keys, and is joined', () => {
  const cluster = new SimulatedCluster({ options: { keys: [generateKey()] } })
  cluster.startMany(['a', 'b'])
  cluster.advanceBy(60_000)
  const late = cluster.start('c', { clockOffsetMs: -86_400_000 })
  expect(cluster.runUntil(() => late.peers.size === 2, 5000)).toBeDefined()
  const next = cluster.start('d', { seeds: ['c'] })
  expect(cluster.runUntil(() => next.peers.size === 3, 5000)).toBeDefined()
  const failures: unknown[] = []
  for (const name of cluster.names) cluster.gossip(name).failures$.subscribe((failure) => failures.push(failure))
  cluster.advanceBy(60_000)
  expect(failures).toEqual([])
})
