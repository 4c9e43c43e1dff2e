/** The parts of an `EntityRecord` that describe its side effects. */
import * as t from 'io-ts'
import { Process } from '../cluster/replica-set.js'
import { struct } from '../cluster/rpcs.js'

export const NewEvent = struct(
  { key: t.string, kind: t.string, json: t.string },
  {
    /** For a retried dead letter: the sequence number that its handler has seen before. */
    originalSequence: t.number,
    /** Marks the notice that the timer named by `kind` is quarantined. It has no handler, and becomes a dead letter. */
    isTimerNotice: t.boolean,
    /** The span of the command that emitted the event: see `EntityTracing`. */
    traceparent: t.string,
  },
)
export type NewEvent = t.TypeOf<typeof NewEvent>

export const WaitingEvent = t.intersection([
  NewEvent,
  struct({
    sequence: t.number,
    /** When the event entered the outbox, in Unix ms. */
    atMs: t.number,
  }),
])
export type WaitingEvent = t.TypeOf<typeof WaitingEvent>

/** Gives one process, the runner, the exclusive right to start the events of an entity. */
const Claim = struct(
  {
    id: t.string,
    runner: Process,
    /** When the runner made the claim, in Unix ms. */
    atMs: t.number,
  },
  {
    /** The name of the runner's cluster, if that uses the store of another cluster through `shareWith`. */
    guestCluster: t.string,
  },
)
export type Claim = t.TypeOf<typeof Claim>

export const DeliveryState = struct(
  {},
  {
    claim: Claim,
    /** The failed attempts of the first event. */
    failures: t.number,
    /** When the first event may start again, in Unix ms. */
    retryAtMs: t.number,
    /** How many runners were lost since an attempt last ended. */
    crashes: t.number,
    /** Any event up to this sequence number may have killed a runner. */
    suspectUpTo: t.number,
  },
)
export type DeliveryState = t.TypeOf<typeof DeliveryState>

export const noDelivery: DeliveryState = {}

/** A timer that may have killed a process. The entry ends when the time of the timer changes. */
export const SuspectTimer = struct(
  {
    name: t.string,
    dueMs: t.number,
    /** The attempts that were announced and have not committed a result. `atMs` is in Unix ms. */
    attempts: t.readonlyArray(struct({ process: Process, atMs: t.number })),
  },
  {
    /** The process that has run this timer without a crash. It need not announce further attempts. */
    survivor: Process,
    isQuarantined: t.boolean,
  },
)
export type SuspectTimer = t.TypeOf<typeof SuspectTimer>
