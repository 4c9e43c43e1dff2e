// The page of the browser test: an Angular application that shows a cluster. A server renders it, and the browser hydrates it.
import '@angular/compiler'
import {
  Component,
  type EnvironmentProviders,
  provideZoneChangeDetection,
  provideZonelessChangeDetection,
} from '@angular/core'
import { bootstrapApplication, type BootstrapContext, provideClientHydration } from '@angular/platform-browser'
import { injectCluster, provideGossip } from 'grapevine-rx/angular'

@Component({
  selector: 'app-root',
  template: `
    <p id="connection">{{ cluster.connection() }}</p>
    <ul>
      @for (member of cluster.live(); track member.name) {
        <li>{{ member.name }} {{ loads().get(member.name) ?? '-' }}</li>
      }
    </ul>
    <p id="events">
      @for (event of cluster.events(); track $index) {
        {{ event.peer }} {{ event.kind }};
      }
    </p>
  `,
})
class Page {
  readonly cluster = injectCluster<{ load: number }>()
  readonly loads = this.cluster.values('load')
}

export const bootstrap = (serverProviders: EnvironmentProviders[] = [], context?: BootstrapContext) => {
  const changeDetection = 'Zone' in globalThis ? provideZoneChangeDetection() : provideZonelessChangeDetection()
  const providers = [changeDetection, provideClientHydration(), provideGossip({ url: '/cluster' }), ...serverProviders]
  return bootstrapApplication(Page, { providers }, context)
}
