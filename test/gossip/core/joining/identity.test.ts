import { ignoreElements, map, merge, share, tap } from 'rxjs'
import { checkOwnName, watchNameConflicts } from '../../../../src/gossip/core/joining/name-claim.js'
import { type Arrival, incomingDeltas } from '../../../../src/gossip/core/replication/incoming-deltas.js'
import type { Delta } from '../../../../src/gossip/core/state/messages/message.js'
import { addressOf, delta, row } from '../support/make.js'
import { digest, inFramesOf, report, rumor, type Scene } from '../support/scene.js'
import { generationAt } from '../support/settings.js'

const reports = { r: report('generation-raised', /check the clock/), c: report('name-conflict') }

/**
 * Delivers gossip about `me`, building each letter's message when it arrives. Returns streams of the diagnostics and of
 * the hosts that the node probes.
 */
const hearing = (scene: Scene, marbles: string, gossip: Record<string, () => Arrival>, answers = {}) => {
  const { state, scheduler, hot, network, diagnostics$ } = scene
  const { ask, asked$ } = network(answers)
  const merged$ = incomingDeltas(hot(marbles, gossip).pipe(map((make) => make())), state).pipe(
    tap((merged) => checkOwnName(state, merged)),
    share(),
  )
  return {
    asked$,
    reports$: merge(diagnostics$, watchNameConflicts(merged$, ask, state, scheduler).pipe(ignoreElements())),
  }
}
const deltas = (...all: readonly Partial<Delta>[]) =>
  rumor('a', { deltas: all.map((parts) => delta({ name: 'me', ...parts })) })

describe("gossip about a node's own name", () => {
  test.each<[string, Partial<Delta>, string]>([
    ['is ignored if it echoes the current state', {}, '--'],
    ['is ignored if it echoes an older state', { heartbeat: 3, senderMaxVersion: 1 }, '--'],
    ['is ignored if it reports this node as failed', { status: 'failed' }, '--'],
    ["is ignored if its GC version is just a resync's goal", { senderMaxVersion: 1, gcVersion: 5 }, '--'],
    ['is ignored if it is about an earlier process', { generation: 1, heartbeat: 99, senderMaxVersion: 99 }, '--'],
    ['raises the generation if it has a higher heartbeat', { heartbeat: 11 }, 'r-'],
    ['raises the generation if it has a higher max version', { senderMaxVersion: 6 }, 'r-'],
    ['raises the generation if it has a higher GC version', { gcVersion: 6 }, 'r-'],
  ])('%s', (_, parts, expected) => {
    for (const form of ['delta', 'row']) {
      inFramesOf(1, (scene) => {
        const { generation } = Object.assign(scene.state.own, { heartbeat: 10, maxVersion: 5 })
        const said = { name: 'me', generation, heartbeat: 10, senderMaxVersion: 5, ...parts }
        const g = () =>
          form === 'row' ? digest('a', { rows: [row({ ...said, maxVersion: said.senderMaxVersion })] }) : deltas(said)
        scene.see(hearing(scene, 'g', { g }).reports$, expected, reports)
      })
    }
  })

  // h: a heartbeat that this node never reached, g: a later generation at its address, 2: two later generations in one
  // message, l: the node leaves.
  test.each([
    ['raises the generation at most three times a minute', '         hhhhh---hh-', 'rrr-----rr-'],
    ['stops the node on the fourth later generation in a minute', '  gggg', '       rrrc'],
    ["doesn't stop the node at three later generations per minute", 'g--g--g--g-', 'r--r--r--r-'],
    ['raises the generation only once per message', '                2', '          r'],
    ['changes nothing after the node has left', '                    lhg--------', '-----------'],
  ])('%s', (_, gossip, expected) =>
    inFramesOf(7500, (scene) => {
      const { own } = scene.state
      const later = (ms: number) => ({ generation: own.generation + 1024 * ms })
      const { reports$ } = hearing(scene, gossip, {
        h: () => deltas({ generation: own.generation, heartbeat: own.heartbeat + 3 }),
        g: () => deltas(later(1)),
        2: () => deltas(later(1), later(9)),
        l: () => {
          own.leave(0)
          return deltas()
        },
      })
      scene.see(reports$, expected, reports)
    }),
  )
})

describe("a later process using this node's name at another address", () => {
  /**
   * Delivers gossip about the later process. s: an unchanged heartbeat, h: a higher one, f: a higher one with status
   * `failed`, w: a digest row, which has no address.
   */
  const watching = (scene: Scene, marbles: string, generation = generationAt(0)) => {
    const other = { name: 'me', address: addressOf('other'), generation, heartbeat: 1 }
    return hearing(scene, marbles, {
      s: () => deltas(other),
      h: () => deltas({ ...other, heartbeat: ++other.heartbeat }),
      f: () => deltas({ ...other, heartbeat: ++other.heartbeat, status: 'failed' }),
      w: () => digest('a', { rows: [row({ name: 'me', generation })] }),
    })
  }

  test.each([
    ['is replaced after 12 s if its heartbeat stalls', '       ssssss----------------', '----r-----------------'],
    ['is replaced if its heartbeat only advances briefly', '   shhsss----------------', '----r-----------------'],
    ['is replaced if peers report it as failed', '             sfffff----------------', '----r-----------------'],
    ['is watched for longer while its heartbeat advances', '   shhhh-----------------', '--------r-------------'],
    ['keeps the name if its heartbeat advances for a minute', 'shhhhhhhhhhhhhhhhhhhh-', '--------------------c-'],
  ])('%s', (_, gossip, expected) =>
    inFramesOf(3000, (scene) => scene.see(watching(scene, gossip).reports$, expected, reports)),
  )

  test("is replaced if it answers this node's probes instead of refusing them", () =>
    inFramesOf(3000, (scene) => {
      const s = () => deltas({ address: addressOf('other'), generation: generationAt(0), heartbeat: 1 })
      scene.see(hearing(scene, 's', { s }, { other: 'r' }).reports$, '----r-', reports)
    }))

  test('is ignored if its generation is more than 100 years ahead', () =>
    inFramesOf(3000, (scene) => scene.see(watching(scene, 's', Number.MAX_SAFE_INTEGER).reports$, '------')))

  test('is probed on every heartbeat while the conflict is unresolved, as soon as its address is known', () =>
    inFramesOf(1000, (scene) => {
      const gossip = '  w--s-----------'
      const expected = '---ooooooooo---'

      const { asked$, reports$ } = watching(scene, gossip)
      scene.see(merge(asked$, reports$.pipe(ignoreElements())), expected, { o: 'other' })
    }))
})
