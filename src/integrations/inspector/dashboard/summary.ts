import { Component, computed, inject } from '@angular/core'
import { injectCluster } from '../../angular/index.js'
import { addCounts, type Counts } from '../message.js'
import { formatDuration } from '../../../lib/pure/clock.js'
import { formatAge, formatBytes, formatCount } from '../../../features/common/words.js'
import { isProblem, lastAtOf } from './events.js'
import { formatTime } from './format.js'
import { History } from './history.js'
import { type Node, Nodes, notableLagMs } from './nodes.js'
import { failuresOf, failureText, sumOf } from './results.js'
import { sharesOf } from './shares.js'
import { View } from './view.js'

/** Headline numbers that show whether anything is wrong now, or was during the selected time range. */
@Component({
  selector: 'cluster-summary',
  template: `
    <dl>
      @for (figure of figures(); track figure.name) {
        <div [class]="figure.mark">
          <dt>{{ figure.name }}</dt>
          <dd class="figure">{{ figure.value }}</dd>
          <dd>{{ figure.note }}</dd>
        </div>
      }
    </dl>
  `,
})
export class Summary {
  readonly #history = inject(History)
  readonly #nodes = inject(Nodes)
  readonly #view = inject(View)
  readonly #cluster = injectCluster()

  /**
   * Counts the values in the member table. We count them in the browser, because the inspected node's total would
   * include the library's internal keys.
   */
  readonly #keyCount = computed(() =>
    [...this.#cluster.members().keys()].reduce((sum, name) => sum + this.#cluster.entries(name)().size, 0),
  )

  readonly figures = computed(() => {
    const node = this.#history.node()
    const { at: now, lagMs, relayedPeers, stateBytes, maxStateBytes, recordedSince } = node
    const { from } = this.#view.period()
    const inSpan = `in the last ${formatDuration(now - Math.max(from, recordedSince))}`
    const noFailures = `none seen since ${formatTime(recordedSince, now)}`
    const count = (isWanted: (node: Node) => boolean): number => this.#nodes.all().filter(isWanted).length
    const failed = count(({ status }) => status === 'failed')
    const down = count(({ standDowns }) => standDowns !== undefined)
    const problems = this.#history.events().filter(isProblem)
    const lastFailureAt = Math.max(...problems.filter(({ kind }) => kind === 'failed').map(({ at }) => at))
    const diagnostics = problems.filter((event) => event.severity !== undefined && lastAtOf(event) >= from)
    const hasErrors = diagnostics.some(({ severity }) => severity === 'error')
    const [slowest, longestLagMs] = lagMs.reduce((one, other) => (other[1] > one[1] ? other : one), ['', 0])
    const lost = this.#view.samples().reduce((sum, sample) => sum + sample.lost + sample.missed, 0)
    const dropped = this.#view.samples().reduce((sum, { droppedWrites }) => sum + droppedWrites, 0)
    const shares = sharesOf(node)
    const results = this.#view.samples().reduce<Counts>((sum, { requests }) => addCounts(sum, requests), {})
    const relayed = relayedPeers.slice(0, 2).map((name) => this.#nodes.labelOf(name))
    return [
      {
        name: 'Alive',
        value: count(({ status }) => status === 'alive'),
        note: `${count(({ isDraining }) => isDraining) - down} draining${down > 0 ? `, ${down} standing down` : ''}`,
        mark: '',
      },
      {
        name: 'Failed',
        value: failed,
        note: lastFailureAt > 0 ? `last failure ${formatAge(now - lastFailureAt)}` : noFailures,
        mark: failed > 0 ? 'error' : '',
      },
      {
        name: 'Warnings and errors',
        value: diagnostics.length,
        note: inSpan,
        mark: hasErrors ? 'error' : warningIf(diagnostics.length > 0),
      },
      {
        name: 'Replication lag',
        value: formatDuration(longestLagMs),
        note: longestLagMs > 0 ? `behind ${this.#nodes.labelOf(slowest)}` : 'all known writes received',
        mark: warningIf(longestLagMs >= notableLagMs),
      },
      {
        name: 'Failed requests',
        value: `${formatCount(failuresOf(results))} of ${formatCount(sumOf(results))}`,
        note: failureText(results) || inSpan,
        mark: warningIf(failuresOf(results) > 0),
        isHidden: sumOf(results) === 0,
      },
      {
        name: 'Relayed peers',
        value: relayedPeers.length,
        note: relayed.join(', ') + (relayedPeers.length > 2 ? ', …' : ''),
        mark: 'warning',
        isHidden: relayed.length === 0,
      },
      { name: 'Lost messages', value: formatCount(lost), note: inSpan, mark: 'warning', isHidden: lost === 0 },
      { name: 'Dropped writes', value: formatCount(dropped), note: inSpan, mark: 'error', isHidden: dropped === 0 },
      {
        name: "This node's share",
        value: `${Math.max(...shares.map(({ percent }) => percent))}% used`,
        note: shares.map(({ usage }) => usage).join(', '),
        mark: warningIf(shares.some(({ isNearlyFull }) => isNearlyFull)),
      },
      {
        name: 'Keys',
        value: formatCount(this.#keyCount()),
        note: `peers' state: ${formatBytes(stateBytes)} of ${formatBytes(maxStateBytes)}`,
        mark: warningIf(stateBytes > 0.9 * maxStateBytes),
      },
    ].filter(({ isHidden }) => isHidden !== true)
  })
}

const warningIf = (condition: boolean): string => (condition ? 'warning' : '')
