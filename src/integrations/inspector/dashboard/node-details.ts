import { Component, computed, inject, input } from '@angular/core'
import { explainFailure } from '../../../gossip/core/state/events.js'
import { formatDuration } from '../../../lib/pure/clock.js'
import { describeState, formatCount } from '../../../features/common/words.js'
import { formatTime } from './format.js'
import { History } from './history.js'
import { Nodes } from './nodes.js'

/** The details at the top of a member's page. */
@Component({
  selector: 'node-details',
  template: `
    <div class="heading">
      <h2>{{ name() }}</h2>
      @if (node(); as node) {
        <span class="pill" [class]="node.condition"><i class="mark"></i>{{ node.summary }}</span>
      }
    </div>
    @if (node() === undefined) {
      <p class="quiet">The inspected node does not know this name, or has forgotten it. Its history is below.</p>
    }
    <dl>
      @for (fact of facts(); track fact[0]) {
        <div>
          <dt>{{ fact[0] }}</dt>
          <dd>{{ fact[1] }}</dd>
        </div>
      }
    </dl>
    @if (node()?.lastFailure; as failure) {
      <p class="note failed">
        <b>Last failure at {{ timeOf(failure.at) }}.</b> {{ explainFailure(failure) }}
      </p>
    }
  `,
})
export class NodeDetails {
  readonly name = input.required<string>()
  readonly explainFailure = explainFailure
  readonly #history = inject(History)
  readonly #nodes = inject(Nodes)

  readonly node = computed(() => this.#nodes.all().find(({ name }) => name === this.name()))

  readonly facts = computed((): readonly (readonly [string, string])[] => {
    const node = this.node()
    if (node === undefined) return []
    const { name, address, zone, roles, status, since, sinceText, conditions, phi, lagMs } = node
    const lost = this.#history
      .events()
      .reduce((sum, { peer, lostMessages = 0 }) => sum + (peer === name ? lostMessages : 0), 0)
    const work = status === 'alive' ? `, ${describeState(node)}${sinceText && ` (${sinceText})`}` : ''
    const facts: (readonly [string, string])[] = [
      ['Status', `${status} since ${this.timeOf(since)}${work}`],
      ['Address', address],
      ['Zone', zone],
      ['Roles', roles.join(', ') || 'none'],
    ]
    // A silent member's phi is in its summary.
    if (phi !== undefined && !conditions.includes('silent')) facts.push(['Phi', phi.toFixed(1)])
    if (phi !== undefined) facts.push(['Replication lag', formatDuration(lagMs)])
    if (lost > 0) facts.push(['Lost messages', formatCount(lost)])
    return facts
  })

  timeOf(at: number): string {
    return formatTime(at, this.#history.node().at)
  }
}
