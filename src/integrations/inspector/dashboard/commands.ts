import { Component, computed, inject } from '@angular/core'
import { formatCount, formatMs } from '../../../features/common/words.js'
import { History } from './history.js'
import { failuresOf, failureText, sumOf } from './results.js'

/** For each command of each type of entities, the calls of the inspected node. */
@Component({
  selector: 'command-table',
  template: `
    <div class="heading">
      <h2>Commands</h2>
      <span class="quiet">from this node, since its start</span>
    </div>
    @if (rows().length === 0) {
      <p class="quiet">This node has dispatched no command.</p>
    } @else {
      <div class="scroll" tabindex="0" role="region" aria-label="Commands">
        <table>
          <thead>
            <tr>
              <th scope="col">Command</th>
              <th scope="col" class="number">Calls</th>
              <th scope="col" class="number">Mean time</th>
              <th scope="col" class="number">Refused</th>
              <th scope="col">Failed</th>
            </tr>
          </thead>
          <tbody>
            @for (row of rows(); track row.name) {
              <tr>
                <th scope="row">{{ row.name }}</th>
                <td class="number" data-label="calls">{{ row.calls }}</td>
                <td class="number" data-label="mean">{{ row.meanTime }}</td>
                <td class="number" data-label="refused">{{ row.refused }}</td>
                <td data-label="failed">
                  <span [class]="row.hasFailures ? 'state warning' : ''">{{ row.failed }}</span>
                </td>
              </tr>
            }
          </tbody>
        </table>
      </div>
    }
  `,
})
export class CommandTable {
  readonly #history = inject(History)

  readonly rows = computed(() =>
    this.#history.node().commands.map(({ type, name, results, durationMs }) => ({
      name: `${type} ${name}`,
      calls: formatCount(sumOf(results)),
      meanTime: formatMs(durationMs / sumOf(results)),
      refused: formatCount(results.REFUSED ?? 0),
      failed: failureText(results) || '0',
      hasFailures: failuresOf(results) > 0,
    })),
  )
}
