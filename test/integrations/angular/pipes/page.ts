import '@angular/compiler'
import { KeyValuePipe } from '@angular/common'
import { Component, provideZonelessChangeDetection, signal } from '@angular/core'
import { bootstrapApplication } from '@angular/platform-browser'
import { injectCluster, provideGossip } from 'grapevine-rx/angular'
import { merge } from 'rxjs'
import { freezeDeeply } from '../../../support/freeze.js'
import { results$, schema } from './pipes.js'

@Component({
  selector: 'app-root',
  imports: [KeyValuePipe],
  template: `
    @for (result of results(); track $index) {
      <li>{{ result }}</li>
    }
    @for (member of cluster.members() | keyvalue; track member.key) {
      <p>{{ member.key }} has {{ cluster.entries(member.key)().size }}</p>
    }
    @for (breaker of breakers() | keyvalue; track breaker.key) {
      <p>{{ breaker.key }}</p>
    }
  `,
})
class Page {
  readonly cluster = injectCluster(schema)
  readonly breakers = this.cluster.family('open:*')
  readonly results = signal<string[]>([])

  constructor() {
    const { cluster } = this
    merge(cluster.peers$, cluster.updates$, cluster.events$, cluster.family$('open:*')).subscribe((data) =>
      freezeDeeply([data, cluster.entries('worker')(), cluster.entries('nobody')(), this.breakers()]),
    )
    results$(cluster).subscribe((result) => this.results.update((results) => [...results, result]))
  }
}

void bootstrapApplication(Page, {
  providers: [provideZonelessChangeDetection(), provideGossip({ url: '/feed', schema })],
})
