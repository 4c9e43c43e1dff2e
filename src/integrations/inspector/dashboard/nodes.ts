import { Component, computed, inject, Injectable, input } from '@angular/core'
import { injectCluster, type MemberView } from '../../angular/index.js'
import { formatDuration } from '../../../lib/pure/clock.js'
import { describeState, formatAge, stateOf } from '../../../features/common/words.js'
import { byName, formatSince } from './format.js'
import { History } from './history.js'
import { labelsOf } from './labels.js'
import { View } from './view.js'

/** The conditions a member can be in, most urgent first. */
export const conditions = [
  'failed',
  'out-of-contact',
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
  /** The most urgent of the `conditions`. */
  readonly condition: Condition
  readonly conditions: readonly Condition[]
  /** A short description of the conditions. For a live member, it ends with whether the member takes work. */
  readonly summary: string
  /** Says since when a live member hasn't been ready. Otherwise empty. */
  readonly sinceText: string
  readonly phi: number | undefined
  readonly lagMs: number
}

interface Fact {
  readonly condition: Condition
  readonly text: string
}

const fact = (condition: Condition, text: string): Fact => ({ condition, text })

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
    const notReady = new Map(measured.notReady?.map((each) => [each.name, each]))
    const { from } = this.#view.period()
    const restarts = this.#history.events().filter(({ kind, at }) => kind === 'restarted' && at >= from)
    const restarted = new Set(restarts.map(({ peer }) => peer))
    return this.#sorted().map((member): Node => {
      const { name, status, since, isReady, generation, lastFailure } = member
      const phi = status === 'alive' ? phis.get(name) : undefined
      const lagMs = lags.get(name) ?? 0
      const state = stateOf(member)
      const age = formatAge(now - since)
      const facts: Fact[] = []
      if (status === 'alive') {
        const hasFailed = lastFailure !== undefined && lastFailure.at >= from
        if (name === measured.name && measured.outOfContact) facts.push(fact('out-of-contact', 'out of contact'))
        if (phi !== undefined && phi >= suspectPhi) facts.push(fact('silent', `silent, phi ${phi.toFixed(1)}`))
        if (lagMs >= notableLagMs) facts.push(fact('behind', `${formatDuration(lagMs)} behind`))
        if (measured.relayedPeers.includes(name)) facts.push(fact('relayed', 'relayed'))
        if (hasFailed && lastFailure.generation === generation) facts.push(fact('recovered', `recovered ${age}`))
        else if (hasFailed || restarted.has(name)) facts.push(fact('restarted', `restarted ${age}`))
        const isPlainSelf = isReady && name === measured.name && facts.length === 0
        facts.push(fact(state, isPlainSelf ? 'this node' : describeState(member)))
      } else {
        facts.push(fact(status, `${status} ${age}`))
      }
      const applying = conditions.filter((condition) => facts.some((each) => each.condition === condition))
      // The feed is up to a second ahead of the history, which may still describe the previous state.
      const seen = notReady.get(name)
      return {
        ...member,
        condition: applying[0] ?? state,
        conditions: applying,
        summary: facts.map(({ text }) => text).join(' · '),
        sinceText: seen?.state === state ? formatSince(seen, now) : '',
        phi,
        lagMs,
      }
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
