import { Component, computed, inject, Injectable, input } from '@angular/core'
import { injectCluster, type MemberView } from '../../angular/index.js'
import { formatDuration } from '../../../lib/pure/clock.js'
import { describeState, formatAge, stateOf } from '../../../features/common/words.js'
import { byName } from './format.js'
import { History } from './history.js'
import { labelsOf } from './labels.js'
import { View } from './view.js'

/** The conditions a member can be in, most urgent first. */
export const conditions = [
  'failed',
  'silent',
  'behind',
  'relayed',
  'starting',
  'draining',
  'standing-down',
  'recovered',
  'restarted',
  'ready',
  'left',
] as const
export type Condition = (typeof conditions)[number]

/** Replication lag worth flagging. Anything shorter is normal while a peer is writing. */
export const notableLagMs = 5000

/** A member, with the inspected node's latest measurements. */
export interface Node extends MemberView {
  readonly condition: Condition
  /** A short description of the condition, including how long it has lasted where relevant. */
  readonly summary: string
  readonly phi: number | undefined
  readonly lagMs: number
}

/** The member list shared by the dashboard's components. */
@Injectable({ providedIn: 'root' })
export class Nodes {
  readonly #members = injectCluster().members
  readonly #history = inject(History)
  readonly #view = inject(View)
  readonly #sorted = computed(() => [...this.#members().values()].sort(byName))

  /** Sorted by name. */
  readonly all = computed(() => {
    const { at: now, suspectPhi, ...measured } = this.#history.node()
    const phis = new Map(measured.phi)
    const lags = new Map(measured.lagMs)
    const { from } = this.#view.period()
    const restarts = this.#history.events().filter(({ kind, at }) => kind === 'restarted' && at >= from)
    const restarted = new Set(restarts.map(({ peer }) => peer))
    return this.#sorted().map((member): Node => {
      const { name, status, since, isReady, generation, lastFailure } = member
      const phi = status === 'alive' ? phis.get(name) : undefined
      const lagMs = lags.get(name) ?? 0
      const describe = (): [Condition, string] => {
        if (status !== 'alive') return [status, `${status} ${formatAge(now - since)}`]
        if (phi !== undefined && phi >= suspectPhi) return ['silent', `silent, phi ${phi.toFixed(1)}`]
        if (lagMs >= notableLagMs) return ['behind', `${formatDuration(lagMs)} behind`]
        if (measured.relayedPeers.includes(name)) return ['relayed', 'relayed']
        if (!isReady) return [stateOf(member), describeState(member)]
        const hasFailed = lastFailure !== undefined && lastFailure.at >= from
        if (hasFailed && lastFailure.generation === generation)
          return ['recovered', `recovered ${formatAge(now - since)}`]
        if (hasFailed || restarted.has(name)) return ['restarted', `restarted ${formatAge(now - since)}`]
        return ['ready', name === measured.name ? 'this node' : 'ready']
      }
      const [condition, summary] = describe()
      return { ...member, condition, summary, phi, lagMs }
    })
  })

  /** Includes forgotten peers that still appear in events. */
  readonly #labels = computed(() =>
    labelsOf([...this.#members().keys(), ...this.#history.events().flatMap(({ peer }) => peer ?? [])]),
  )

  labelOf(name: string): string {
    return this.#labels().get(name) ?? name
  }
}

export const byUrgency = (one: Node, other: Node): number =>
  conditions.indexOf(one.condition) - conditions.indexOf(other.condition)

/** A node's label, linked to its page. */
@Component({
  selector: 'node-link',
  template: `<a [href]="view.linkTo('node', name())" [title]="name()">{{ nodes.labelOf(name()) }}</a>`,
})
export class NodeLink {
  readonly name = input.required<string>()
  readonly view = inject(View)
  readonly nodes = inject(Nodes)
}
