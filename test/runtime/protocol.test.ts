import { NEVER, Subject } from 'rxjs'
import type { Effect, Input } from '../../src/core/step.js'
import { protocol, type ProtocolSources } from '../../src/protocol/protocol.js'
import { inVirtualTime } from '../support/virtual-time.js'

const inputs = { r: { kind: 'round' }, h: { kind: 'heartbeat' } } as const
const effects = { j: { kind: 'joined' }, p: { kind: 'peers' } } as const

/** A round has two effects, and a heartbeat has none. */
const twoOrNone = ({ kind }: Input): Effect[] => (kind === 'round' ? [effects.j, effects.p] : [])

const run = (sources: Partial<ProtocolSources>, step = twoOrNone) =>
  protocol(
    { step, nextWakeMs: Infinity, nextEvaluationMs: Infinity },
    { rounds$: NEVER, heartbeats$: NEVER, received$: NEVER, commands$: NEVER, problems$: NEVER, ...sources },
    () => ({ monotonicMs: 0, wallMs: 0 }),
  )

test('emits all effects of each step until the stop, then unsubscribes', () =>
  inVirtualTime(({ hot, expectObservable, expectSubscriptions }) => {
    const rounds$ = hot('    -r-----r-------r', inputs)
    const heartbeats$ = hot('------h---------', inputs)
    const stop$ = hot('      -------------x--')
    const subs = '           ^------------!  '
    const expected = '       -(jp)--(jp)--|  '
    expectObservable(run({ rounds$, heartbeats$, stop$ })).toBe(expected, effects)
    expectSubscriptions(rounds$.subscriptions).toBe(subs)
  }))

test('passes on the error of a source', () =>
  inVirtualTime(({ hot, expectObservable, expectSubscriptions }) => {
    const rounds$ = hot('    -r------', inputs)
    const heartbeats$ = hot('------# ', inputs)
    const subs = '           ^-----! '
    const expected = '       -(jp)-# '
    expectObservable(run({ rounds$, heartbeats$ })).toBe(expected, effects)
    expectSubscriptions(rounds$.subscriptions).toBe(subs)
  }))

test('errors if a step throws', () =>
  inVirtualTime(({ hot, expectObservable }) => {
    const step = (): never => {
      throw new Error('bug')
    }
    expectObservable(run({ rounds$: hot('-r-r', inputs) }, step)).toBe('-#', undefined, new Error('bug'))
  }))

test.each<[string, (stop: Subject<void>) => void]>([
  ['an error', (stop) => stop.error(new Error('broken'))],
  ['the stop', (stop) => stop.next()],
])('handles the inputs that were queued before %s, and no later one', (_, end) => {
  const [rounds, stop, step] = [new Subject<Input>(), new Subject<void>(), jest.fn(twoOrNone)]
  const late = (): void => rounds.next(inputs.r)
  const next = ({ kind }: Effect): void => {
    if (kind !== 'joined') return
    rounds.next(inputs.h)
    end(stop)
    late()
  }
  run({ rounds$: rounds, stop$: stop }, step).subscribe({ next, error: late, complete: late })
  rounds.next(inputs.r)
  expect(step.mock.calls.map(([{ kind }]) => kind)).toEqual(['round', 'heartbeat'])
  expect(rounds.observed).toBe(false)
})
