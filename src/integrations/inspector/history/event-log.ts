import { explainFailure } from '../../../core/state/events.js'
import { BoundedMap } from '../../../core/lib/bounded-map.js'
import type { Diagnostic, MembershipEvent, NodeStatus } from '../../../index.js'
import { show } from '../../../lib/show.js'
import type { LoggedEvent } from './message.js'

/** Each kind has its own limit, so that neither a deploy nor a flood of one diagnostic displaces the failure that came before. */
const maxPerMembershipKind = 300
const maxPerDiagnosticKind = 30
/** A diagnostic that returns within this time continues its entry. */
const repeatWithinMs = 120_000
const maxTextLength = 1000

/** Returns a sentence in place of the message; `undefined` keeps the message. */
type Replacement = (diagnostic: Diagnostic) => string | undefined

/** The diagnostics whose messages quote no data of the application. A new kind has to be listed here or in `withoutData`. */
type Harmless =
  | 'refused-message'
  | 'wrong-cluster'
  | 'refused-by-peer'
  | 'other-key'
  | 'keys'
  | 'unencrypted'
  | 'not-joined'
  | 'unreachable'
  | 'transport'
  | 'seed-unresolved'
  | 'self-as-seed'
  | 'address-unreachable'
  | 'address-changed'
  | 'generation-raised'
  | 'name-conflict'
  | 'far-future-generation'
  | 'own-pause'
  | 'replication-lag'
  | 'too-many-peers'
  | 'too-many-keys'
  | 'large-entry'
  | 'state-full'
  | 'write-pressure'
  | 'relayed'
  | 'messages-unavailable'
  | 'messages-delayed'
  | Exclude<Diagnostic['kind'] & `entities-${string}`, 'entities-store'>
  | 'rate-limit-local'
  | 'map-unconfirmed'
  | 'leave-timeout'
  | 'job-late'
  | 'job-skipped'
  | 'job-repeated'
  | 'job-clock'
  | 'internal-error'

/**
 * The messages of these diagnostics may quote what the inspector does not show: keys and values of shared maps, presence and
 * messages, or errors of the application. The log keeps a sentence of its own in their place.
 */
const withoutData: Partial<Record<Diagnostic['kind'], Replacement>> = {
  'value-refused': ({ peer = 'a peer' }) => `${peer} publishes a value that fails validation on this node`,
  'unknown-key': ({ peer = 'a peer' }) => `${peer} publishes a key that is not in the schema of this node`,
  'clock-ahead': ({ peer = 'a peer' }) => `${peer} publishes an entry of a shared map with a time in the future`,
  'map-file': () => 'this node cannot read or write the file of a shared map',
  'map-outdated': ({ peer = 'a peer' }) => `${peer} brings old entries of a shared map, which may be deleted ones`,
  'messages-missed': ({ peer = 'a peer' }) => `this node did not get messages of ${peer}, or could not use them`,
  // Without a peer, an integration could not send a packet, and quotes the error.
  'messages-lost': ({ peer }) => (peer === undefined ? 'this node could not send a packet' : undefined),
  'not-ready': () => 'this node is not ready, because the application has not started',
  'start-failed': () => 'this node stays unready, because the start of the application failed',
  'entities-store': ({ key }) => `this node cannot load or save the entities ${show(key)}`,
  'handler-failed': () => 'a function of the application threw an error',
  'job-failed': ({ key }) => `${key === undefined ? 'a job' : `the job ${show(key)}`} failed on this node`,
  seeds: () => 'the source of seeds failed, or gave no usable list',
  'not-admitted': ({ peer, address = 'a node' }) =>
    `this node refuses ${peer ?? address} because of its certificate or the option "admit"`,
  sink: () => 'a stream that writes a key failed, or emitted an invalid value',
  stopped: () => 'the application writes to a node that has stopped',
} satisfies Record<Exclude<Diagnostic['kind'], Harmless>, Replacement>

/** The latest events and diagnostics of a node. */
export class EventLog {
  readonly #byKind = new Map<LoggedEvent['kind'], BoundedMap<string, LoggedEvent>>()
  /** The id of the latest entry about each subject of a diagnostic. */
  readonly #latestIds = new BoundedMap<string, string>(1000)

  /** An entry that changes becomes a new object. */
  get all(): readonly LoggedEvent[] {
    return [...this.#byKind.values()].flatMap((events) => [...events.values()])
  }

  addMembership(event: MembershipEvent): void {
    const { kind, peer, at } = event
    if (kind === 'forgotten') return // it follows each departure, and says nothing new
    const evidence = event.kind === 'failed' && { text: explainFailure(event) }
    this.#set({ id: `${at} ${kind} ${peer}`, at, kind, peer, ...evidence }, maxPerMembershipKind)
  }

  addStatus({ kind }: NodeStatus, at: number): void {
    this.#set({ id: kind, at, kind: 'status', text: kind }, maxPerMembershipKind)
  }

  addDiagnostic(diagnostic: Diagnostic, at: number): void {
    const { kind, severity, peer, address, key, count = 0 } = diagnostic
    const subject = JSON.stringify([kind, peer ?? address, kind.startsWith('job-') ? key : undefined])
    const latest = this.#byKind.get(kind)?.get(this.#latestIds.get(subject) ?? '')
    const earlier = latest && at - (latest.repeated?.lastAt ?? latest.at) <= repeatWithinMs ? latest : undefined
    const isLoss = kind === 'messages-lost' || kind === 'messages-missed'
    const event: LoggedEvent = {
      ...(earlier ?? { id: `${at} ${subject}`, at, kind, severity, peer }),
      text: textOf(diagnostic),
      ...(earlier && { repeated: { times: (earlier.repeated?.times ?? 1) + 1, lastAt: at } }),
      ...(isLoss && { lostMessages: (earlier?.lostMessages ?? 0) + count }),
    }
    this.#latestIds.set(subject, event.id)
    this.#set(event, maxPerDiagnosticKind)
  }

  #set(event: LoggedEvent, maxOfKind: number): void {
    const events = this.#byKind.get(event.kind) ?? new BoundedMap<string, LoggedEvent>(maxOfKind)
    this.#byKind.set(event.kind, events.set(event.id, event))
  }
}

const textOf = (diagnostic: Diagnostic): string => {
  const { kind, message } = diagnostic
  const replacement = withoutData[kind]?.(diagnostic)
  if (replacement !== undefined) return `${replacement}; its log has the details`
  // A slice would keep the whole message in memory, and a clone does not.
  return message.length > maxTextLength ? structuredClone(`${message.slice(0, maxTextLength)}…`) : message
}
