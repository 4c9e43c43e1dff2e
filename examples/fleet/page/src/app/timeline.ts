import { DatePipe } from '@angular/common'
import { Component } from '@angular/core'
import { toSignal } from '@angular/core/rxjs-interop'
import { injectCluster, ofFamily } from 'grapevine-rx/angular'
import { filter, map, merge, scan, type Timestamp, timestamp } from 'rxjs'
import { lostJobs$ } from '../../../server/src/leases.js'
import { jobOf, schema } from '../../../server/src/schema.js'

type Row = Timestamp<{ stream: string; kind: string; text: string }>

const verbs = { set: 'is running', deleted: 'finished', expired: 'stopped renewing' }

@Component({
  selector: 'app-timeline',
  imports: [DatePipe],
  template: `
    <h2>Timeline</h2>
    <ol>
      @for (row of rows(); track row) {
        <li [class]="row.value.kind">
          <time>{{ row.timestamp | date: 'HH:mm:ss' }}</time>
          <span class="badge">{{ row.value.kind }}</span> {{ row.value.text }}
          <code>{{ row.value.stream }}</code>
        </li>
      }
    </ol>
  `,
})
export class Timeline {
  private readonly cluster = injectCluster(schema)

  private readonly events$ = merge(
    this.cluster.updates$.pipe(
      ofFamily('lease:*'),
      filter(({ kind, previous }) => kind !== 'set' || !previous), // skip renewals
      filter(({ kind, reason }) => kind !== 'deleted' || !reason), // skip jobs whose outcome we don't know
      map(({ kind, peer, key }) => ({ stream: 'updates$', kind, text: `${peer} ${verbs[kind]} ${jobOf(key)}` })),
    ),
    this.cluster.failures$.pipe(
      map(({ kind, peer }) => ({ stream: 'failures$', kind, text: `${peer} stopped responding` })),
    ),
    this.cluster.events$.pipe(
      filter(({ kind }) => kind !== 'failed'),
      map(({ kind, peer }) => ({ stream: 'events$', kind, text: `${peer} ${kind}` })),
    ),
    lostJobs$(this.cluster).pipe(map((job) => ({ stream: 'lostJobs$', kind: 'lost', text: `requeuing ${job}` }))),
  )

  readonly rows = toSignal(
    this.events$.pipe(
      timestamp(),
      scan((rows: Row[], row) => [row, ...rows].slice(0, 200), []),
    ),
  )
}
