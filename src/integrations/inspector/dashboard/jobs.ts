import { Component, computed, inject } from '@angular/core'
import { injectCluster } from '../../angular/index.js'
import type { LoggedRun } from '../message.js'
import { formatAge, formatNextRun, overdueMs } from '../../../features/common/words.js'
import { byName, formatTime } from './format.js'
import { History } from './history.js'
import { NodeLink } from './nodes.js'
import { View } from './view.js'

/** Lists jobs and their recent runs. Filtered to the selected member, if any. */
@Component({
  selector: 'job-table',
  imports: [NodeLink],
  template: `
    <h2>Jobs</h2>
    @if (rows().length > 0) {
      <div class="scroll" tabindex="0" role="region" aria-label="Jobs">
        <table>
          <thead>
            <tr>
              <th scope="col">Name</th>
              <th scope="col">Last run</th>
              <th scope="col">Recent runs</th>
              <th scope="col">Next run</th>
            </tr>
          </thead>
          <tbody>
            @for (job of rows(); track job.id) {
              <tr>
                <th scope="row">{{ job.name }}</th>
                <td class="last">
                  @if (job.runs.at(-1); as run) {
                    <span class="state" [class]="run.state">{{ run.state }}</span> {{ ageOf(run.scheduledAt) }} on
                    <node-link [name]="run.node" />{{ run.attempt > 1 ? ', attempt ' + run.attempt : '' }}
                  } @else {
                    <span class="quiet">none yet</span>
                  }
                  @if (job.lastFailure; as run) {
                    <p class="quiet">
                      Failed {{ timeOf(run.scheduledAt) }}: <bdi>{{ run.error }}</bdi>
                    </p>
                  }
                </td>
                <td class="runs">
                  @for (run of job.runs; track $index) {
                    <i class="mark" role="img" [class]="run.state" [title]="describe(run)"></i>
                  }
                </td>
                <td class="next">
                  <span [class]="job.isOverdue ? 'state warning' : ''">{{ job.next }}</span>
                </td>
              </tr>
            }
          </tbody>
        </table>
      </div>
    } @else {
      <p class="quiet">{{ view.peer() === undefined ? 'No jobs registered.' : 'No recent runs on this node.' }}</p>
    }
  `,
})
export class Jobs {
  readonly history = inject(History)
  readonly view = inject(View)
  readonly #members = injectCluster().members

  readonly rows = computed(() => {
    const open = this.view.peer()
    const isShown = (run: LoggedRun | undefined): boolean => open === undefined || run?.node === open
    const rows = this.history.jobs().map(({ id, name, isScheduled, nextRunAt, runs, lastFailure }) => {
      const untilNextMs = (nextRunAt ?? Infinity) - this.history.node().at
      return {
        id,
        name,
        runs: runs.filter(isShown).map((run) => this.#withFateOfNode(run)),
        lastFailure: isShown(lastFailure) ? lastFailure : undefined,
        isOverdue: untilNextMs < -overdueMs,
        next: !isScheduled ? 'runs once' : nextRunAt === undefined ? 'none' : formatNextRun(untilNextMs),
      }
    })
    return rows.filter(({ runs }) => open === undefined || runs.length > 0).sort(byName)
  })

  ageOf(at: number | undefined): string {
    return at === undefined ? '' : formatAge(this.history.node().at - at)
  }

  timeOf(at: number | undefined): string {
    return at === undefined ? 'once' : formatTime(at, this.history.node().at)
  }

  describe({ scheduledAt, state, node, attempt }: LoggedRun): string {
    return `${this.timeOf(scheduledAt)}: attempt ${attempt} on ${node}, ${state}`
  }

  /**
   * Shows a run as interrupted if its node is gone. That node can't report an outcome, so the run's recorded state is
   * still `running`.
   */
  #withFateOfNode(run: LoggedRun): LoggedRun {
    const isInterrupted = run.state === 'running' && this.#members().get(run.node)?.status !== 'alive'
    return isInterrupted ? { ...run, state: 'interrupted' } : run
  }
}
