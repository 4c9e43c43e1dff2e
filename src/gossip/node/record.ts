import * as t from 'io-ts'
import { concatMap, filter, map, type Observable, startWith, take, takeWhile } from 'rxjs'
import type { Instant } from '../../lib/pure/clock.js'
import { deepFreeze, type Json } from '../../lib/pure/json.js'
import type { JsonUpdate, MembershipEvent } from '../core/state/events.js'
import type { Effect } from '../core/state/journal.js'
import type { Entry } from '../core/state/maps/entry.js'
import { aFunction, anything, checkNode, checkOptions, checkValue, numberIn } from '../../lib/arguments.js'
import { ConfigError } from '../../lib/errors.js'
import { Format } from './contract/format.js'
import { checkKeysOrFamilies, matchesKey } from '../../lib/key-family.js'
import { show } from '../../lib/show.js'
import { internalsOf, type NodeInternals } from './internals.js'
import { isReserved } from './runtime/typed-values.js'
import type { Gossip, Peer } from './contract/types.js'
import { currentUpdates, snapshotsOf } from './values/updates.js'

/** What a recording contains. It always has the names, addresses and events of the peers, and never the keys of a namespace. */
export interface RecordOptions {
  /** The keys whose values are recorded, or families such as `'lease:*'`. `[]` records only the membership. */
  readonly keys: readonly string[] | 'all'
  /** Returns what is recorded in place of a value. It gets the frozen JSON, before the schema has decoded it. */
  readonly redact?: ((value: Json, key: string) => Json) | undefined
  /**
   * The stream completes before the line that would exceed this size.
   *
   * @defaultValue 16 MiB
   */
  readonly maxBytes?: number | undefined
}

export const recordingFormat = new Format('recording', 1)

export type RecordedUpdate = Omit<JsonUpdate, 'previous'>

/** A change of a value of the node that records. */
export type RecordedWrite = Pick<RecordedUpdate, 'kind' | 'key' | 'value'>

/** One line of a recording: what one step of the node has changed. The first line has the whole state instead. */
export interface RecordedStep {
  /** Only in the first line. */
  readonly format?: number
  /** The node that recorded. Only in the first line, and not for an observer. */
  readonly self?: Peer | undefined
  /** The time since the first line, on the monotonic clock. */
  readonly ms: number
  /** Unix ms by the wall clock, to which `expiresAt` and `since` refer. That clock may jump. */
  readonly at: number
  /** The peers that have changed, as they are after the step. */
  readonly peers: readonly Peer[]
  readonly events: readonly (MembershipEvent | RecordedUpdate)[]
  /** `false` in a first line from before `membersKnown$`, and then `true` in the line that brings the last initial values. */
  readonly knowsMembers?: boolean | undefined
  /** Left out if it would be empty. */
  readonly own?: readonly RecordedWrite[]
}

/**
 * Records what a node sees of its peers, and its own values, for `replay` of `grapevine-rx/testing`. Emits lines of JSON, each with its
 * line break.
 *
 * Cold: each subscription begins with the current state, as soon as the node runs. The stream completes at `maxBytes`, or when the
 * node stops. It errors if `redact` throws, or if that state alone exceeds `maxBytes`.
 *
 * @throws `ConfigError` for a missing or invalid option, such as a key outside the schema; `LifecycleError` if the node has stopped.
 * @see docs/guides/incidents.md
 * @example await record(gossip, { keys: ['lease:*'] }).forEach((line) => file.write(line))
 */
export function record(gossip: Gossip, options: RecordOptions): Observable<string> {
  checkNode('record', gossip)
  checkOptions('record', options, { keys: anything, redact: aFunction, maxBytes: numberIn(1) })
  checkValue('option "keys"', options.keys, t.union([t.literal('all'), t.array(t.string)], `'all' or a list of keys`))
  const { maxBytes = 16 * 2 ** 20 } = options
  const internals = internalsOf(gossip)
  checkKeys(options.keys, internals.config)
  return gossip.members$.pipe(
    filter(() => internals.node !== undefined),
    take(1),
    concatMap(() => linesWithin$(maxBytes, new Recorder(internals, options).steps$())),
  )
}

/** A misspelled key would otherwise show only after an incident, as a recording without values. */
const checkKeys = (keys: RecordOptions['keys'], { schema }: NodeInternals['config']): void => {
  if (keys === 'all') return
  checkKeysOrFamilies('option "keys"', keys)
  if (schema === undefined) return
  const names = Object.keys(schema)
  const unknown = keys.find((key) => !names.some((name) => matchesKey(name, key) || matchesKey(key, name)))
  if (unknown === undefined) return
  const known = names.map(show).join(', ')
  throw new ConfigError(`option "keys": ${show(unknown)} matches no key of the schema (it has ${known}); fix the name`)
}

const linesWithin$ = (maxBytes: number, steps$: Observable<RecordedStep>): Observable<string> => {
  let bytes = 0
  const fits = (line: string, index: number): boolean => {
    bytes += Buffer.byteLength(line)
    if (index === 0 && bytes > maxBytes)
      throw new ConfigError(`the current state alone has ${bytes} bytes: record fewer keys, or raise "maxBytes"`)
    return bytes <= maxBytes
  }
  return steps$.pipe(
    map((step) => `${JSON.stringify(step)}\n`),
    takeWhile(fits),
  )
}

/** Makes the steps of one recording. */
class Recorder {
  /** The JSON of each peer as it was last recorded. */
  #peers = new Map<string, string>()
  #knowsMembers = true

  constructor(
    private readonly gossip: NodeInternals,
    private readonly options: RecordOptions,
  ) {}

  steps$(): Observable<RecordedStep> {
    const { gossip } = this
    const { clock } = gossip.namespace('record')
    const start = clock()
    const header = { format: recordingFormat.version, self: this.#self(), knowsMembers: this.#takeKnowsMembers() }
    const ownEntries = gossip.node?.own.entries.snapshot().values((key) => this.#includes(key)) ?? []
    const events = this.#currentValues(start)
    const state = { peers: this.#takeChangedPeers(), events, own: Array.from(ownEntries, (one) => this.#writeOf(one)) }
    const timeOf = (now: Instant) => ({
      ms: Math.round(now.monotonicMs - start.monotonicMs),
      at: Math.round(now.wallMs),
    })
    return gossip.steps$.pipe(
      map((effects) => ({
        peers: effects.some(({ kind }) => kind === 'peers') ? this.#takeChangedPeers() : [],
        events: effects.flatMap((effect) => this.#eventsOf(effect)),
        own: effects.flatMap((effect) => this.#ownWritesOf(effect)),
        knowsMembers: this.#takeKnowsMembers(),
      })),
      filter(
        ({ knowsMembers, ...lists }) => knowsMembers === true || Object.values(lists).some(({ length }) => length > 0),
      ),
      map((changes) => ({ ...timeOf(clock()), ...changes })),
      startWith({ ...header, ...timeOf(start), ...state }),
      map(({ own, ...step }) => (own.length === 0 ? step : { ...step, own })),
    )
  }

  /** The options count, because a node that is starting may not have published its roles and its zone yet. */
  #self(): Peer | undefined {
    const { members, name, config } = this.gossip
    const self = members.get(name)
    return self && { ...self, roles: config.roles, zone: config.zone ?? self.zone }
  }

  /** `undefined` unless it has changed. */
  #takeKnowsMembers(): boolean | undefined {
    const before = this.#knowsMembers
    this.#knowsMembers = this.gossip.node?.knowsMembers === true
    return this.#knowsMembers === before ? undefined : this.#knowsMembers
  }

  /** Compares `since` on the monotonic clock, because on the wall clock it varies between two readings. */
  #takeChangedPeers(): Peer[] {
    const peers = [...this.gossip.peers.values()]
    const before = this.#peers
    const jsonOf = (peer: Peer) =>
      JSON.stringify({ ...peer, since: this.gossip.node?.peers.get(peer.name)?.statusSinceMs })
    this.#peers = new Map(peers.map((peer) => [peer.name, jsonOf(peer)]))
    return peers.filter(({ name }) => this.#peers.get(name) !== before.get(name))
  }

  #currentValues(now: Instant): RecordedUpdate[] {
    const updates = currentUpdates(snapshotsOf(this.gossip.node), (key) => this.#includes(key), now, true)
    return Array.from(updates, (update) => this.#redacted(update))
  }

  #eventsOf(effect: Effect): RecordedStep['events'] {
    if (effect.kind === 'membership') return [effect.event]
    return effect.kind === 'update' && this.#includes(effect.update.key) ? [this.#redacted(effect.update)] : []
  }

  /** The tombstone of an expired value may be gone after its step: collected, or replaced by a write. */
  #ownWritesOf(effect: Effect): RecordedWrite[] {
    if (effect.kind !== 'own-update' || !this.#includes(effect.key)) return []
    const { key, isSet } = effect
    const entry = this.gossip.node?.own.entries.get(key)
    const hasExpired = entry === undefined || (entry.kind === 'set' && !isSet)
    return [hasExpired ? { kind: 'expired', key, value: undefined } : this.#writeOf(entry)]
  }

  #writeOf({ kind, key, value }: Entry): RecordedWrite {
    return { kind, key, value: kind === 'set' ? this.#shown(value, key) : undefined }
  }

  #includes(key: string): boolean {
    const { keys } = this.options
    return !isReserved(key) && (keys === 'all' || keys.some((name) => matchesKey(name, key)))
  }

  /** Also leaves out `previous`, which would show the value before its redaction. */
  #redacted({ kind, peer, key, value, version, expiresAt }: RecordedUpdate): RecordedUpdate {
    return { kind, peer, key, value: value === undefined ? value : this.#shown(value, key), version, expiresAt }
  }

  #shown(value: Json, key: string): Json {
    const { redact } = this.options
    return redact === undefined ? value : (redact(deepFreeze(value), key) ?? null)
  }
}
