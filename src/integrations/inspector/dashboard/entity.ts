import { Component, computed, inject, signal } from '@angular/core'
import { type Finding, findingsOf } from '../../../features/entities/inspection/findings.js'
import type { EntityReport } from '../../../features/entities/inspection/entity-status.js'
import { fetchJson } from './fetch-json.js'
import { formatSecond } from './format.js'
import { History } from './history.js'

/** What the panel shows below its form. */
type Result =
  | { readonly kind: 'note'; readonly text: string }
  | {
      readonly kind: 'report'
      readonly title: string
      readonly findings: readonly Finding[]
      readonly state: string | undefined
    }

/** Asks where one entity is, and what waits for it. */
@Component({
  selector: 'entity-look-up',
  template: `
    <form class="heading" (submit)="lookUp($event, type.value, id.value)">
      <h2>One entity</h2>
      <span class="fields">
        <select aria-label="Type of the entity" #type>
          @for (name of types(); track name) {
            <option>{{ name }}</option>
          }
        </select>
        <input type="search" aria-label="Id of the entity" placeholder="Id" required #id />
        <button>Look up</button>
      </span>
    </form>
    @let shown = result();
    <div aria-live="polite">
      @if (shown.kind === 'note') {
        <p class="quiet">{{ shown.text }}</p>
      } @else {
        <p class="quiet">{{ shown.title }}</p>
        <table>
          <tbody>
            @for (finding of shown.findings; track finding.label) {
              <tr>
                <th scope="row">{{ finding.label }}</th>
                <td>
                  <span [class]="finding.isProblem ? 'state warning' : ''">{{ finding.text }}</span>
                </td>
              </tr>
            }
          </tbody>
        </table>
        @if (shown.state; as state) {
          <pre class="scroll" tabindex="0" role="region" aria-label="State"><code>{{ state }}</code></pre>
        }
      }
    </div>
  `,
})
export class EntityLookUp {
  readonly #history = inject(History)
  #request: AbortController | undefined

  readonly types = computed(() => this.#history.node().entityTypes)
  readonly result = signal<Result>(note('Enter an id to see where that entity is, and what waits for it.'))

  async lookUp(event: Event, type: string, id: string): Promise<void> {
    event.preventDefault()
    this.#request?.abort()
    this.#request = new AbortController()
    const { signal } = this.#request
    this.result.set(note('Asking the members…'))
    const result = await this.#ask(type, id, signal)
    if (!signal.aborted) this.result.set(result)
  }

  async #ask(type: string, id: string, signal: AbortSignal): Promise<Result> {
    const body = await fetchJson<EntityReport>('entity', { type, id }, signal)
    if ('error' in body) return note(body.error)
    const state = body.contents?.state ?? undefined
    return {
      kind: 'report',
      title: `${type} ${id} at ${formatSecond(this.#history.node().at)}`,
      findings: findingsOf(body),
      state: state && JSON.stringify(JSON.parse(state), null, 2),
    }
  }
}

const note = (text: string): Result => ({ kind: 'note', text })
