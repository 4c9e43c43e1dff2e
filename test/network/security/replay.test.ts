import fc from 'fast-check'
import type { Encoded } from '../../../src/core/protocol/codec.js'
import { generateKey } from '../../../src/network/security/key.js'
import { attacker, nameOf, names, Scene } from './scene.js'

describe('an attacker who replays recorded messages', () => {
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
    cluster.network.intercept((encoded, _from, to, { type }) => {
      if (type === 'rumor' && to.host === 'c') rumors.push(encoded)
    })
    cluster.network.partition(['b', 'c'])
    cluster.gossip('b').set('for', 'c')
    cluster.advanceBy(100)
    expect(rumors).not.toEqual([])
    for (const rumor of [...rumors]) scene.send(rumor)
    cluster.advanceBy(100)
    expect(cluster.gossip('a').value(nameOf('b'), 'for')).toBeUndefined()
  })

  test('never reaches a state machine, even after restarts with wrong clocks', () => {
    const clockOffsetMs = fc.constantFrom(-3_600_000, -5000, 0, 3_600_000)
    const restarts = fc.array(fc.tuple(fc.constantFrom(...names), clockOffsetMs), { minLength: 1, maxLength: 3 })
    fc.assert(
      fc.property(restarts, (chosen) => {
        const scene = new Scene([generateKey()])
        const { cluster } = scene
        // Nobody knows a live peer at this seed, so its digests could be for any node.
        cluster.start('lost', { seeds: ['nowhere'] })
        for (const [host, offsetMs] of chosen) {
          cluster.advanceBy(2000)
          cluster.restart(host, offsetMs)
        }
        const recording = [...scene.recorded]
        cluster.advanceBy(100)
        for (const { encoded } of recording) scene.send(encoded)
        cluster.advanceBy(1000)
        expect(scene.intrusions.length).toBe(0)
      }),
      { numRuns: 10 },
    )
  })

  test('does reach the state machine of a node without keys', () => {
    const scene = new Scene(undefined)
    scene.send(scene.recorded[0]!.encoded)
    scene.cluster.advanceBy(100)
    expect(scene.intrusions).toHaveLength(names.length)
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

  test('cannot stop a restarted node by replaying the heartbeats of its earlier generation one at a time', () => {
    const scene = new Scene([generateKey()])
    const { cluster } = scene
    const byHeartbeat = new Map<number, Encoded>()
    cluster.network.intercept((encoded, _from, to, message) => {
      const row = message.type === 'digest' ? message.rows.find(({ name }) => name === nameOf('a')) : undefined
      if (row !== undefined && to.host === 'a') byHeartbeat.set(row.heartbeat, encoded)
    })
    cluster.advanceBy(20_000)
    expect(byHeartbeat.size).toBeGreaterThan(6)
    for (const name of names) cluster.crash(name)
    cluster.start('a', { seeds: [], clockOffsetMs: -60_000 })
    for (const [i, digest] of [...byHeartbeat.values()].entries()) {
      scene.send(digest)
      cluster.advanceBy(i === 0 ? 11_000 : 12_000)
    }
    expect(cluster.names).toEqual(['a'])
  })

  test('gets no handshake from an observer', () => {
    const scene = new Scene([generateKey()])
    const { cluster } = scene
    cluster.start('observer', { seeds: ['nowhere'], options: { observer: true } })
    const sent = new Set<string>()
    cluster.network.tap(({ type }, from) => from.host === 'observer' && sent.add(type))
    for (const { encoded } of scene.recorded) scene.send(encoded, ['observer'])
    cluster.advanceBy(2000)
    expect([...sent]).toEqual(['digest'])
  })

  test('gets a digest for a seed repeated at most three times, however many nodes refuse it', () => {
    const scene = new Scene([generateKey()])
    const { cluster } = scene
    cluster.startMany(['d', 'e'])
    cluster.advanceBy(1000)
    const members = [...cluster.names]
    const counts = { digests: 0, refusals: 0, repeats: 0 }
    cluster.network.intercept((encoded, from, to) => {
      if (to.host === 'nowhere' && counts.digests++ === 0) scene.send(encoded, members)
      if (to.host !== attacker.host) return
      if (from.host === 'lost') counts.repeats += 1
      else {
        counts.refusals += 1
        scene.send(encoded, ['lost'])
      }
    })
    cluster.start('lost', { seeds: ['nowhere'] })
    cluster.advanceBy(2000)
    expect(counts).toMatchObject({ refusals: 5, repeats: 3 })
  })

  test('cannot make a second process take the name of a live node by reflecting its probes', () => {
    const scene = new Scene([generateKey()])
    const { cluster } = scene
    cluster.network.intercept((encoded, from, to) => {
      if (from.host === 'copy' && ['b', attacker.host].includes(to.host)) scene.send(encoded, ['copy'])
    })
    cluster.network.setLink('copy', 'b', { latencyMs: 100 })
    cluster.start('copy', { options: { name: nameOf('b') } })
    cluster.advanceBy(60_000)
    expect(cluster.names).toEqual(names)
  })

  test('cannot make a restarted node flood the senders of a long recording', () => {
    const scene = new Scene([generateKey()])
    const { cluster, recorded } = scene
    for (const name of names) cluster.crash(name)
    cluster.advanceBy(1000)
    cluster.start('a', { seeds: [] })
    const contacted: string[] = []
    cluster.network.tap((_, from, to) => from.host === 'a' && contacted.push(to.host))
    for (const { from, encoded } of recorded) if (from !== 'a') scene.send(encoded)
    cluster.advanceBy(1000)
    expect(contacted.sort()).toEqual(['b', 'c'])
  })

  test('cannot relay the probes of a crashed peer to a separate node with the same key', () => {
    const scene = new Scene([generateKey()])
    const { cluster } = scene
    const separate = cluster.start('z', { seeds: [] })
    cluster.crash('b')
    cluster.network.intercept((encoded, from, to) => {
      if (from.host === 'z') scene.send(encoded, ['a'])
      if (from.host === 'a' && ['b', attacker.host].includes(to.host)) scene.send(encoded, ['z'])
    })
    cluster.advanceBy(10_000)
    expect(scene.intrusions.length).toBe(0)
    expect(separate.peers.size).toBe(0)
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
