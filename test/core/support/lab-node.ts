import type { Diagnostic, MembershipEvent, Update } from '../../../src/core/events.js'
import type { Json } from '../../../src/core/lib/json.js'
import type { Sender } from '../../../src/core/protocol/message.js'
import type { GossipNode } from '../../../src/core/node.js'
import { senderOf } from '../../../src/core/state/peer-state.js'
import type { Effect } from '../../../src/core/step.js'
import { liveMap } from './make.js'

/** A node of the lab, with a record of its effects. */
export class LabNode {
  up = true
  /** A paused node runs no timers and receives no messages. */
  paused = false
  readonly updates: Update[] = []
  readonly events: MembershipEvent[] = []
  readonly diagnostics: Diagnostic[] = []

  constructor(
    readonly name: string,
    public address: string,
    readonly node: GossipNode,
    /** How far this machine's wall clock is off; a test may step it. */
    public wallOffsetMs: number,
    /** The offset of this node's timers, so that nodes do not tick at the same time. */
    readonly phaseMs: number,
  ) {}

  /** The sender in this node's messages. */
  get sender(): Sender {
    return senderOf(this.node.own)
  }

  /** Stops it like a crash. */
  stop(): void {
    this.up = false
  }

  record(effects: readonly Effect[]): void {
    for (const effect of effects) {
      if (effect.kind === 'update') this.updates.push(effect.update)
      else if (effect.kind === 'membership') this.events.push(effect.event)
      else if (effect.kind === 'diagnostic') this.diagnostics.push(effect.diagnostic)
    }
  }

  /** The live values it holds of a peer, itself included. */
  map(peer: string): Record<string, Json> | undefined {
    const holding = this.node.peers.stateOf(peer)
    return holding === undefined ? undefined : liveMap(holding.entries)
  }

  /** The status of each peer, by name. */
  get statuses(): Record<string, string> {
    return Object.fromEntries([...this.node.peers.all()].map(({ name, status }) => [name, status]))
  }

  /** Its membership events about a peer, in order. */
  eventsOf(peer: string): string[] {
    return this.events.filter((event) => event.peer === peer).map(({ kind }) => kind)
  }

  /** Its updates of a peer, in order: `set k@3`. */
  updatesOf(peer: string): string[] {
    return this.updates.filter((update) => update.peer === peer).map((u) => `${u.kind} ${u.key}@${u.version}`)
  }

  reported(kind: Diagnostic['kind']): Diagnostic[] {
    return this.diagnostics.filter((diagnostic) => diagnostic.kind === kind)
  }
}
