import type { Generation } from '../../../../src/gossip/core/state/generation.js'
import type { Resync } from '../../../../src/gossip/core/state/maps/resync.js'
import { maxDirectPeers } from '../../../../src/gossip/core/replication/rumors.js'
import { PerPeer, type Step } from '../checkers/step.js'
import type { NetworkTraffic } from '../../../../src/tools/testing/link.js'
import { mixedOptions } from './mixed.js'
import type { Fault, FaultSimulation } from './simulation.js'

const yearMs = 365 * 86_400_000

/** How often each fault and protocol event occurred. */
export type Census = Record<string, number>

/** The faults and protocol events that must occur in a fuzz run. */
export const wanted: readonly string[] = [
  ...['links', 'link', 'cut', 'partition', 'heal', 'core', 'crash', 'leave', 'restart', 'clock back', 'clock forward'],
  ...['pause', 'resume', 'step', 'drift', 'write', 'expiring write', 'delete'],
  ...['large runs', 'throttled runs', 'runs with zones'],
  ...['lost', 'cut off', 'queued'],
  ...['joined', 'recovered', 'failed', 'left', 'restarted', 'forgotten', 'returned'],
  ...['cut delta', 'resync begun', 'resync continued', 'resync begun anew', 'resync ended', 'resync ended a value'],
  ...['collection', 'expiry', 'deletion', 'generation-raised', 'own pause', 'incomplete digest'],
  ...['indirect probe', 'suspicion', 'refutation', 'failed unrefuted'],
  ...['move', 'namesake', 'yielded', 'clock a year off'],
  ...['write refused', 'maxPeers', 'maxStateBytes', 'pull', 'writes wait'],
  ...mixedOptions.map((option) => `own ${option}`),
]

/** Adds the counts in `more` to `total`. */
export const add = (total: Census, more: Census): void => {
  for (const [what, count] of Object.entries(more)) total[what] = (total[what] ?? 0) + count
}

interface Known {
  generation: Generation
  maxVersion: number
  resync: Resync | undefined
  staged: number
}

/** Counts a simulation's faults and protocol events, one step at a time. */
export class Counter {
  readonly census: Census = {}
  readonly #peers = new PerPeer<Known>()
  readonly #own = new PerPeer<{ gcVersion: number }>()
  readonly #gone = new PerPeer<true>()

  fault(fault: Fault): void {
    this.#count(fault.kind === 'write' && fault.ttlMs !== undefined ? 'expiring write' : fault.kind)
    if (fault.kind === 'restart' && fault.clockOffsetMs < 0) this.#count('clock back')
    if (fault.kind === 'restart' && fault.clockOffsetMs > 0) this.#count('clock forward')
    if (fault.kind === 'restart' && Math.abs(fault.clockOffsetMs) > yearMs) this.#count('clock a year off')
  }

  setup({ nodes, actions, own = {}, zones = {} }: FaultSimulation): void {
    if (nodes.length > maxDirectPeers + 1) this.#count('large runs')
    if (actions.some(({ kind }) => kind === 'throttle')) this.#count('throttled runs')
    if (Object.keys(zones).length > 0) this.#count('runs with zones')
    for (const options of Object.values(own)) for (const option of Object.keys(options)) this.#count(`own ${option}`)
  }

  refused(writes: number): void {
    add(this.census, { 'write refused': writes })
  }

  traffic({ lost, queued, cutOff, messages, bytes }: NetworkTraffic): void {
    add(this.census, { lost, queued, 'cut off': cutOff, messages, bytes })
  }

  step(step: Step): void {
    this.#count('steps')
    this.#effects(step)
    if (!step.skipsScan) this.#maps(step)
    const gcVersion = this.#own.of(step.node).get('')?.gcVersion ?? 0
    if (step.node.own.gcVersion > gcVersion) this.#count('collection')
    this.#own.of(step.node).set('', { gcVersion: step.node.own.gcVersion })
  }

  #effects({ node, input, effects }: Step): void {
    const gone = this.#gone.of(node)
    for (const effect of effects) {
      if (effect.kind === 'membership') {
        const { kind, peer } = effect.event
        this.#count(kind)
        if (kind === 'failed' && effect.event.evidence.reporters > 1) this.#count('failed unrefuted')
        if (kind === 'forgotten') gone.set(peer, true)
        if (kind === 'joined' && gone.delete(peer)) this.#count('returned')
      } else if (effect.kind === 'update' && effect.update.kind !== 'set') {
        this.#count(effect.update.kind === 'expired' ? 'expiry' : 'deletion')
      } else if (effect.kind === 'diagnostic') {
        const { kind, message } = effect.diagnostic
        if (kind === 'own-pause') this.#count('own pause')
        else if (kind === 'generation-raised') this.#count(kind)
        else if (kind === 'limit-exceeded') this.#count(/max\w+(?= = )/.exec(message)?.[0] ?? kind)
      } else if (effect.kind === 'heartbeat') {
        if (input.kind === 'message') this.#count('refutation')
      } else if (effect.kind === 'yielded') {
        this.#count('yielded')
      } else if (effect.kind === 'pressure') {
        if (effect.pressure.waitingKeys > 0) this.#count('writes wait')
      } else if (effect.kind === 'send' || effect.kind === 'reply') {
        const { message } = effect
        if (message.type === 'digest' && !message.complete) this.#count('incomplete digest')
        if (message.type === 'pull') this.#count('pull')
        if (message.type === 'rumor') {
          if (message.suspicions !== undefined) this.#count('suspicion')
          if (message.via === node.own.name) this.#count('batch')
          if (message.probes !== undefined) this.#count('indirect probe')
        }
        for (const delta of 'deltas' in message ? message.deltas : []) {
          if (delta.toVersion < delta.senderMaxVersion) this.#count('cut delta')
        }
      }
    }
  }

  #maps({ node, effects }: Step): void {
    const peers = this.#peers.of(node)
    for (const replica of node.peers.all()) {
      const { name, generation, resync, maxVersion, gcVersion } = replica
      const was = peers.get(name)
      if (was?.generation === generation) {
        if (was.resync === undefined && resync !== undefined) this.#count('resync begun')
        if (was.resync !== undefined && resync !== undefined && was.resync !== resync) this.#count('resync begun anew')
        if (was.resync !== undefined && was.resync === resync && resync.maxVersion > was.staged) {
          this.#count('resync continued')
        }
        const swapped = resync === undefined && gcVersion > was.maxVersion // only a finished resync raises it this high
        if (swapped || (was.resync !== undefined && resync === undefined)) {
          this.#count('resync ended')
          const removals = effects.filter(
            (e) => e.kind === 'update' && e.update.kind !== 'set' && e.update.version === maxVersion,
          )
          if (removals.length > 0) this.#count('resync ended a value')
        }
      }
      peers.set(name, { generation, maxVersion, resync, staged: resync?.maxVersion ?? 0 })
    }
    for (const name of peers.keys()) if (node.peers.get(name) === undefined) peers.delete(name)
  }

  #count(what: string): void {
    this.census[what] = (this.census[what] ?? 0) + 1
  }
}
