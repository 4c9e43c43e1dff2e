// An Angular app that shows the updates it receives from the feed.
import '@angular/compiler'
import { Component, provideZonelessChangeDetection } from '@angular/core'
import { toSignal } from '@angular/core/rxjs-interop'
import { bootstrapApplication } from '@angular/platform-browser'
import { injectCluster, provideGossip } from 'grapevine-rx/angular'
import { scan } from 'rxjs'

@Component({ selector: 'app-root', template: '{{ cluster.connection() }}{{ updates() }}' })
class Page {
  readonly cluster = injectCluster()
  readonly updates = toSignal(this.cluster.updates$.pipe(scan((text, { key, kind }) => `${text}, ${key} ${kind}`, '')))
}

void bootstrapApplication(Page, { providers: [provideZonelessChangeDetection(), provideGossip({ url: '/feed' })] })
