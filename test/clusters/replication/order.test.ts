import { Subject, VirtualTimeScheduler } from 'rxjs'
import type { Command, Effect } from '../../../src/core/step.js'
import { protocol, type Incoming } from '../../../src/protocol/protocol.js'
import { delta, digestFrom, entry, epochMs, heard, rumorFrom, replyFrom, row } from '../../support/messages.js'
import { leave, nodeA, play, set } from '../../support/node.js'
import { inVirtualTime } from '../../support/virtual-time.js'

const role = rumorFrom('b', delta('b', 1, [entry('role', 1, 'api')]))

describe('when a subscriber writes during an emission,', () => {
  const noTime = new VirtualTimeScheduler() // never flushed, so no timer fires

  /** Records what two subscribers receive. The first one reacts to each effect. */
  const toldToTwo = (act: (effect: Effect, commands: Subject<Command>, received: Subject<Incoming>) => void) => {
    const commands = new Subject<Command>()
    const received = new Subject<Incoming>()
    const silent = new Subject<never>()
    const sources = {
      commands$: commands,
      received$: received,
      ...{ rounds$: silent, heartbeats$: silent, problems$: silent },
    }
    const node = nodeA()
    const effects$ = protocol(node, sources, () => ({ monotonicMs: 0, wallMs: epochMs }), noTime)
    const told = { first: [] as string[], second: [] as string[], versions: [] as number[] }
    effects$.subscribe((effect) => {
      told.first.push(effect.kind)
      act(effect, commands, received)
    })
    effects$.subscribe(({ kind }) => {
      told.second.push(kind)
      told.versions.push(node.own.maxVersion)
    })
    return { told, commands, received }
  }

  test('all subscribers see the whole step first', () => {
    const { told, received } = toldToTwo((effect, commands) => {
      if (effect.kind === 'membership') commands.next(leave) // which sends a goodbye
    })
    received.next(heard(role))
    expect(told.first).toEqual(['membership', 'update', 'peers', 'send'])
    expect(told.second).toEqual(told.first)
  })

  test('the state changes only after the current step was emitted', () => {
    const { told, received } = toldToTwo((effect, commands) => {
      if (effect.kind === 'membership') commands.next(set('load', 1))
    })
    received.next(heard(role))
    expect(told.second).toEqual(['membership', 'update', 'peers', 'own-update'])
    expect(told.versions).toEqual([0, 0, 0, 1])
    received.next(heard(digestFrom('b', {})))
    expect(told.versions).toEqual([0, 0, 0, 1, 1])
  })

  test('the reply to the next digest contains the write', () => {
    const replies: Effect[] = []
    const { received } = toldToTwo((effect, commands, more) => {
      if (effect.kind === 'membership') {
        commands.next(set('load', 1))
        more.next(heard(digestFrom('b', { complete: false, rows: [row('a', 1)] })))
      }
      if (effect.kind === 'reply') replies.push(effect)
    })
    received.next(heard(role))
    const answer = replyFrom('a', { deltas: [delta('a', 1, [entry('load', 1, 1)])] })
    expect(replies).toMatchObject([{ message: answer }])
  })
})

describe('the protocol as a stream', () => {
  test('completes with its sources, even if values have yet to expire', () =>
    inVirtualTime((time) => {
      const expiring = heard(rumorFrom('b', delta('b', 1, [entry('x', 1, 1, 50)])))
      const received = time.hot('       u--|  ', { u: expiring })
      const commands = time.hot<never>('-|    ')
      const problems = time.hot<never>('--|   ')
      const heartbeats = time.hot('     --|   ')
      const rounds = time.hot('         ----| ')
      const updates = '                 u---|'
      const { updates$ } = play(time, nodeA(), { received, commands, rounds, heartbeats, problems })
      time.expectObservable(updates$).toBe(updates, { u: expect.objectContaining({ key: 'x' }) as unknown })
    }))

  test('shares one subscription to each source', () =>
    inVirtualTime((time) => {
      const received = time.hot('-n----', { n: heard(role) })
      const subs = '             ^---! '
      const { updates$, events$ } = play(time, nodeA(), { received })
      time.expectObservable(updates$, '  ^-!   ').toBe('-u-', { u: expect.anything() as unknown })
      time.expectObservable(events$, '   ^---! ').toBe('-j---', { j: 'joined b' })
      time.expectSubscriptions(received.subscriptions).toBe(subs)
    }))

  test('emits each heartbeat of the node', () =>
    inVirtualTime((time) => {
      const heartbeats = time.hot('-h-h-')
      const expected = '           -x-y-'
      const { heartbeats$ } = play(time, nodeA(), { heartbeats })
      time.expectObservable(heartbeats$).toBe(expected, {
        x: { generation: nodeA().own.generation, heartbeat: 2 },
        y: { generation: nodeA().own.generation, heartbeat: 3 },
      })
    }))
})
