import { type Either, isLeft } from 'fp-ts/lib/Either.js'
import {
  asyncScheduler,
  BehaviorSubject,
  concatAll,
  EMPTY,
  endWith,
  filter,
  map,
  merge,
  type Observable,
  type SchedulerLike,
  share,
  takeWhile,
} from 'rxjs'
import type { Clock } from '../core/lib/clock.js'
import type { WireError } from '../core/protocol/codec.js'
import type { Message } from '../core/protocol/message.js'
import type { Channel, Command, Effect, Input, StateMachine } from '../core/step.js'
import { inOrder } from '../lib/in-order.js'
import { phiEvaluations, wakeUps } from '../runtime/timers.js'

/** A decoded message or a decoding error, with the channel for the reply. */
export interface Incoming extends Channel {
  readonly content: Either<WireError, Message>
}

/** A local input other than a write: a diagnostic, a request for phi, a peer to probe, new seeds, or a new address. */
export type LocalInput = Extract<Input, { kind: 'reported' | 'sample' | 'suspected' | 'moved' | 'seeds' }>

/** The inputs of a node. A source that is left out emits nothing. */
export interface ProtocolSources {
  /** Usually `gossipRounds`. */
  readonly rounds$?: Observable<Input>
  /** Usually `heartbeatTicks`. */
  readonly heartbeats$?: Observable<Input>
  /** The messages of peers. */
  readonly received$?: Observable<Incoming>
  /** The application's writes, and `leave`. */
  readonly commands$?: Observable<Command>
  /** Failures of the transport. */
  readonly problems$?: Observable<Extract<Input, { kind: 'unreachable' | 'disconnected' | 'unsent' | 'dropped' }>>
  /** Other requests of the application and of the layers around the core. */
  readonly localInputs$?: Observable<LocalInput>
  /** Completes the protocol after all earlier inputs have been handled. */
  readonly stop$?: Observable<unknown>
}

/** The part of a node that `protocol` uses. */
export type Stepper = Pick<StateMachine, 'step' | 'nextWakeMs' | 'nextEvaluationMs'>

/**
 * The whole protocol as a function of streams. Each input is one step of the node. All effects of a step are emitted before the next
 * step begins.
 *
 * Shared; completes on `stop$`, or when all other sources have completed.
 *
 * @example protocol(createStateMachine(options, clock), { heartbeats$: heartbeatTicks(1000), received$ }, clock)
 */
export function protocol(
  node: Stepper,
  sources: ProtocolSources,
  clock: Clock,
  scheduler: SchedulerLike = asyncScheduler,
): Observable<Effect> {
  return steps(node, sources, clock, scheduler).pipe(concatAll(), share())
}

/** Like `protocol`, but cold, and with one emission for all effects of a step. A message may cause thousands of them. */
export function steps(
  node: Stepper,
  {
    commands$ = EMPTY,
    received$ = EMPTY,
    problems$ = EMPTY,
    heartbeats$ = EMPTY,
    rounds$ = EMPTY,
    localInputs$ = EMPTY,
    stop$ = EMPTY,
  }: ProtocolSources,
  clock: Clock,
  scheduler: SchedulerLike,
): Observable<readonly Effect[]> {
  const monotonicMs = (): number => clock().monotonicMs
  const nextWakeMs = new BehaviorSubject(Infinity)
  const nextEvaluationMs = new BehaviorSubject(Infinity)
  const step = (input: Input): readonly Effect[] => {
    const effects = node.step(input, clock())
    change(nextWakeMs, node.nextWakeMs)
    change(nextEvaluationMs, node.nextEvaluationMs)
    return effects
  }
  const inputs$ = merge(
    commandInputs(commands$),
    incomingMessages(received$),
    problems$,
    localInputs$,
    heartbeats$,
    rounds$,
  )

  return merge(
    wakeUps(nextWakeMs, monotonicMs, scheduler),
    phiEvaluations(nextEvaluationMs, monotonicMs, scheduler),
    inputs$.pipe(endWith('stop' as const)),
    stop$.pipe(map(() => 'stop' as const)),
  ).pipe(
    inOrder(),
    takeWhile((input) => input !== 'stop'),
    map((input) => step(input)),
  )
}

/** Most steps move no deadline, and an emission is a noticeable part of a write's cost. */
const change = (deadlineMs: BehaviorSubject<number>, toMs: number): void => {
  if (deadlineMs.getValue() !== toMs) deadlineMs.next(toMs)
}

/** The application's commands as inputs. Completes after `leave`, because a node must not write after its goodbye. */
export function commandInputs(commands$: Observable<Command>): Observable<Input> {
  return commands$.pipe(
    takeWhile(({ kind }) => kind !== 'leave', true),
    map((command) => ({ kind: 'command', command })),
  )
}

/** Digests, deltas and all other messages of peers as inputs. Data that could not be decoded becomes an `undecodable` input. */
export function incomingMessages(received$: Observable<Incoming>): Observable<Input> {
  return received$.pipe(
    map((received) =>
      isLeft(received.content)
        ? { kind: 'undecodable', error: received.content.left, channel: received }
        : { kind: 'message', message: received.content.right, channel: received },
    ),
  )
}

/** The effects of one kind. */
export function effectsOf<K extends Effect['kind']>(
  effects$: Observable<Effect>,
  kind: K,
): Observable<Extract<Effect, { kind: K }>> {
  return effects$.pipe(filter((effect): effect is Extract<Effect, { kind: K }> => effect.kind === kind))
}
