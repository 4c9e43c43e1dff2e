import { Component } from '@angular/core'
import { toSignal } from '@angular/core/rxjs-interop'
import { injectCluster } from 'grapevine-rx/angular'
import { map } from 'rxjs'
import { jobOf, schema } from '../../../server/src/schema.js'

@Component({
  selector: 'app-workers',
  template: `
    @for (worker of workers(); track worker.name) {
      @let status = worker.isDraining ? 'draining' : worker.status;
      <article [class]="status" [attr.aria-label]="worker.name">
        <h2>
          {{ worker.name }} <span class="badge">{{ status }}</span>
        </h2>
        @for (lease of leasesOf(worker.name); track lease.job) {
          <label>
            {{ lease.job }} <small>{{ lease.percent }}%</small>
            <progress max="100" [value]="lease.percent"></progress>
          </label>
        } @empty {
          <p>No jobs</p>
        }
      </article>
    }
  `,
})
export class Workers {
  private readonly cluster = injectCluster(schema)

  readonly workers = toSignal(
    this.cluster.peers$.pipe(map((peers) => [...peers.values()].filter(({ roles }) => roles.includes('worker')))),
  )

  /** Unlike `values`, `entries` keeps a failed worker's leases until they expire. */
  leasesOf(worker: string) {
    const entries = this.cluster.entries(worker)
    return [...entries()].flatMap(([key, value]) => ('percent' in value ? { job: jobOf(key), ...value } : []))
  }
}
