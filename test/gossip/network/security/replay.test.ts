import * as fc from 'fast-check'
import { generateKey } from '../../../../src/gossip/network/security/keyring.js'
import { nameOf, names, Scene } from './scene.js'

const key = generateKey()

describe('an attacker who replays recorded connections', () => {
  test('reaches the state machines of nodes without keys (control case)', () => {
    const scene = new Scene(undefined)
    scene.send(scene.recorded[0]!.frames.slice(0, 1))
    scene.cluster.advanceBy(100)
    expect(scene.intrusions).toHaveLength(names.length)
  })

  test('has no effect, and gets only a new salt in response', () => {
    const scene = new Scene([key])
    const recorded = [...scene.recorded]
    for (const { frames } of recorded) scene.send(frames)
    scene.cluster.advanceBy(1000)
    expect(scene.heard.map(({ length }) => length)).toEqual(Array(names.length * recorded.length).fill(1 + 16))
    expect([scene.intrusions, scene.isUnharmed]).toEqual([[], true])
  })

  test("never reaches a node's state machine, even after restarts with skewed clocks [slow]", async () => {
    const clockOffsetMs = fc.constantFrom(-3_600_000, -5000, 0, 3_600_000)
    const restarts = fc.array(fc.tuple(fc.constantFrom(...names), clockOffsetMs), { minLength: 1, maxLength: 3 })
    await fc.assert(
      fc.property(restarts, (chosen) => {
        const scene = new Scene([key])
        for (const [host, offsetMs] of chosen) {
          scene.cluster.advanceBy(2000)
          scene.cluster.restart(host, offsetMs)
        }
        for (const { frames } of [...scene.recorded]) scene.send(frames)
        scene.cluster.advanceBy(1000)
        expect(scene.intrusions).toEqual([])
      }),
      { numRuns: 5 },
    )
  })

  test("can't make a restarted node rediscover old peers or contact anyone", () => {
    const scene = new Scene([key])
    const { cluster } = scene
    for (const name of names) cluster.crash(name)
    const a = cluster.start('a', { seeds: [], clockOffsetMs: -3_600_000 })
    const sent: string[] = []
    cluster.network.tap(({ type }, from) => from.host === 'a' && sent.push(type))
    for (const { frames } of [...scene.recorded]) scene.send(frames)
    cluster.advanceBy(5000)
    expect([a.peers.size, sent]).toEqual([0, []])
  })

  test("can't hide a peer's failure [slow]", () => {
    const scene = new Scene([key])
    const recorded = scene.recorded.filter(({ from }) => from === 'b')
    scene.cluster.crash('b')
    for (let i = 0; i < 15; i++) {
      for (const { frames } of recorded) scene.send(frames)
      scene.cluster.advanceBy(100)
    }
    expect(scene.events).toMatchObject([{ kind: 'failed', peer: nameOf('b') }])
  })
})

test("a duplicate process can't take over a live node's name, even if an attacker reflects its probes back", () => {
  const scene = new Scene([key])
  const { cluster } = scene
  cluster.network.setLink('copy', 'b', { latencyMs: 100 })
  cluster.start('copy', { options: { name: nameOf('b') } })
  for (let i = 0; i < 100; i++) {
    for (const { from, frames } of scene.recorded.splice(0)) if (from === 'copy') scene.send(frames, ['copy'])
    cluster.advanceBy(50)
  }
  expect([cluster.names, scene.intrusions]).toEqual([names, []])
})

describe.each([
  ['succeeds without keys (control case)', undefined, true],
  ['fails with a key', [key], false],
])("redirecting a peer's traffic to an unrelated node with the same cluster name %s", (_, keys, isReached) => {
  test.each(['is running', 'has crashed', 'has failed'])('if the peer %s [slow]', (state) => {
    const { cluster } = new Scene(keys)
    // Even without keys, nodes ignore a different name at a crashed peer's address, so reuse the peer's name.
    const name = nameOf(state === 'is running' ? 'z' : 'b')
    const separate = cluster.start('z', { seeds: [], options: { name } })
    if (state === 'is running')
      cluster.restart('b') // forces the other nodes to reconnect
    else cluster.crash('b')
    if (state === 'has failed') cluster.advanceBy(5000)
    cluster.network.setDns('b', ['z'])
    cluster.gossip('a').set('for', 'b')
    cluster.advanceBy(20_000)
    expect(separate.peers.size > 0).toBe(isReached)
  })
})

test("nodes reach a replacement seed when a failed seed's host name resolves to a new address [slow]", () => {
  const { cluster } = new Scene([key])
  cluster.crash('a')
  cluster.advanceBy(20_000)
  const replacement = cluster.start('z', { seeds: [] })
  cluster.network.setDns('a', ['z'])
  expect(cluster.runUntil(() => replacement.peers.size > 0, 20_000)).toBeDefined()
})
