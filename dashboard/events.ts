import { Component, computed } from '@angular/core'
import { injectCluster } from '../src/integrations/angular/index.js'
import { explainFailure } from '../src/core/events.js'

/** What happened to members, latest first. */
@Component({
  selector: 'event-list',
  template: `
    <ol aria-live="polite" tabindex="0">
      @for (event of events(); track event.at + event.peer + event.kind) {
        <li>
          <time>{{ timeOf(event.at) }}</time>
          <b [class]="event.kind">{{ event.peer }} {{ event.kind }}</b>
          @if (event.kind === 'failed') {
            <p>{{ explain(event) }}</p>
          }
        </li>
      } @empty {
        <li>Nothing has happened since this page was opened</li>
      }
    </ol>
  `,
})
export class Events {
  readonly #cluster = injectCluster()
  /** With the last failure of each member: people open this page after something has failed. */
  readonly events = computed(() => {
    const seen = this.#cluster.events()
    const earlier = [...this.#cluster.members().values()]
      .flatMap(({ lastFailure }) => lastFailure ?? [])
      .filter((failure) => !seen.some(({ peer, at }) => peer === failure.peer && at === failure.at))
    return [...earlier, ...seen].reverse().sort((one, other) => other.at - one.at)
  })
  readonly explain = explainFailure

  timeOf(at: number): string {
    return new Date(at).toLocaleTimeString()
  }
}
