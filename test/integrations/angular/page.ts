// The Angular app that the browser test loads. It displays a cluster, and is rendered on the server and then hydrated.
import '@angular/compiler'
import {
  Component,
  inject,
  Injectable,
  signal,
  type EnvironmentProviders,
  provideZoneChangeDetection,
  provideZonelessChangeDetection,
} from '@angular/core'
import { toSignal } from '@angular/core/rxjs-interop'
import { bootstrapApplication, type BootstrapContext, provideClientHydration } from '@angular/platform-browser'
import { injectCluster, injectPresence, injectSharedMap, provideGossip } from 'grapevine-rx/angular'

@Injectable({ providedIn: 'root' })
class Session {
  readonly token = signal('secret')
  readonly room = signal('lobby')
}

@Component({
  selector: 'app-room',
  template: `
    @for (user of online(); track user.id) {
      {{ user.id }} on {{ user.metas.join(' and ') }};
    }
  `,
})
class Room {
  readonly online = injectPresence<string>(inject(Session).room)
}

@Component({
  selector: 'app-root',
  imports: [Room],
  template: `
    <p id="connection">{{ cluster.connection() }}</p>
    <ul>
      @for (member of cluster.live(); track member.name) {
        <li>{{ member.name }} {{ loads().get(member.name) ?? '-' }}</li>
      }
    </ul>
    <p>update: {{ update()?.previous }} to {{ update()?.value }}</p>
    <p>peers: {{ peers()?.size }}, failure: {{ failure()?.peer ?? 'none' }}</p>
    <app-room />
    <p>refused: {{ cluster.refusedTopics().join() || 'none' }}</p>
    <p>beta: {{ flags().get('beta') ?? 'unknown' }}, flags: {{ flags().size }}</p>
    <p>as assertions see them: {{ stringify(flags()) }}</p>
    <input aria-label="room" (change)="session.room.set(room.value)" #room />
    <input aria-label="token" (change)="session.token.set(token.value)" #token />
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
  readonly update = toSignal(this.cluster.updates$)
  readonly peers = toSignal(this.cluster.peers$)
  readonly failure = toSignal(this.cluster.failures$)
  readonly flags = injectSharedMap<{ beta: boolean }>('flags')
  readonly session = inject(Session)
  readonly stringify = JSON.stringify
}

export const bootstrap = (serverProviders: EnvironmentProviders[] = [], context?: BootstrapContext) => {
  const changeDetection = 'Zone' in globalThis ? provideZoneChangeDetection() : provideZonelessChangeDetection()
  const feed = provideGossip({
    url: '/cluster',
    user: () => inject(Session).token(),
    headers: () => ({ authorization: `Bearer ${inject(Session).token()}` }),
  })
  const providers = [changeDetection, provideClientHydration(), feed, ...serverProviders]
  return bootstrapApplication(Page, { providers }, context)
}
