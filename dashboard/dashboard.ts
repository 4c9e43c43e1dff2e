import { Component, computed, inject } from '@angular/core'
import { injectCluster } from '../src/integrations/angular/index.js'
import { Events } from './events.js'
import { MeasurementHistory } from './measurements.js'
import { Members } from './members.js'
import { PhiChart } from './phi-chart.js'
import { Ring } from './ring.js'

const connectionTexts = {
  connecting: 'Connecting',
  open: 'Live',
  lost: 'Connection lost; trying again',
  denied: 'Access denied; reload to log in',
}

/** The whole page. */
@Component({
  selector: 'grapevine-dashboard',
  imports: [Events, Members, PhiChart, Ring],
  template: `
    <header>
      <h1>{{ latest()?.node ?? 'grapevine-rx' }}</h1>
      <p role="status" class="connection" [class]="cluster.connection()">{{ connection() }}</p>
      <dl>
        @for (figure of figures(); track figure.name) {
          <div [class]="figure.mark">
            <dt>{{ figure.name }}</dt>
            <dd>{{ figure.value }}</dd>
          </div>
        }
      </dl>
    </header>
    <main [class.outdated]="cluster.connection() === 'lost'">
      <section aria-labelledby="ring">
        <h2 id="ring">Cluster</h2>
        <cluster-ring />
      </section>
      <section aria-labelledby="phi">
        <h2 id="phi">Suspicion (phi)</h2>
        <phi-chart />
      </section>
      <section aria-labelledby="events" class="events">
        <h2 id="events">Events</h2>
        <event-list />
      </section>
      <section aria-labelledby="members" class="wide">
        <h2 id="members">Members</h2>
        <member-table />
      </section>
    </main>
  `,
})
export class Dashboard {
  readonly cluster = injectCluster()
  readonly history = inject(MeasurementHistory).all
  readonly latest = computed(() => this.history().at(-1))
  readonly connection = computed(() => connectionTexts[this.cluster.connection()])

  readonly figures = computed(() => {
    const members = [...this.cluster.members().values()]
    const count = (status: string): number => members.filter((member) => member.status === status).length
    const { limitPerSecond = Infinity, waitingKeys = 0 } = this.latest()?.pressure ?? {}
    const failed = count('failed')
    return [
      { name: 'alive', value: count('alive'), mark: '' },
      { name: 'failed', value: failed, mark: failed > 0 ? 'bad' : '' },
      { name: 'left', value: count('left'), mark: '' },
      {
        name: 'write limit',
        value: Number.isFinite(limitPerSecond) ? `${Math.round(limitPerSecond)}/s` : 'none',
        mark: '',
      },
      { name: 'waiting keys', value: waitingKeys, mark: waitingKeys > 0 ? 'bad' : '' },
    ]
  })
}
