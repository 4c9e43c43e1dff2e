import { Component, computed, inject, resource } from '@angular/core'
import type { SummaryPage } from '../../../features/entities/inspection/dead-letter-summary.js'
import { fetchJson } from './fetch-json.js'
import { formatTime } from './format.js'
import { History } from './history.js'

/** The dead letters of all entity types. A listing reads the database, so the panel does not poll. */
@Component({
  selector: 'dead-letters',
  template: `
    <div class="heading">
      <h2>Dead letters</h2>
      <button (click)="listing.reload()">{{ listing.isLoading() ? 'Loading…' : 'Refresh' }}</button>
    </div>
    @if (listing.value(); as shown) {
      @for (warning of shown.warnings; track warning) {
        <p class="note warning">{{ warning }}</p>
      }
      @if (shown.letters.length > 0) {
        <p class="quiet">
          As of {{ timeOf(shown.atMs) }}. Reading, retrying or discarding one needs a request with the inspector's
          token.
        </p>
        <div class="scroll" tabindex="0" role="region" aria-label="Dead letters">
          <table>
            <thead>
              <tr>
                <th scope="col">Entity</th>
                <th scope="col">Kind</th>
                <th scope="col">Reason</th>
                <th scope="col">Attempts</th>
                <th scope="col">Given up</th>
                <th scope="col">Key</th>
              </tr>
            </thead>
            <tbody>
              @for (letter of shown.letters; track letter.key) {
                <tr>
                  <th scope="row">{{ letter.type }} {{ letter.id }}</th>
                  <td>{{ letter.source }} {{ letter.kind }}</td>
                  <td>
                    <span class="state failed">{{ letter.reason }}</span>
                  </td>
                  <td>{{ letter.attempts }}</td>
                  <td>{{ timeOf(letter.atMs) }}</td>
                  <td>
                    <code>{{ letter.key }}</code>
                  </td>
                </tr>
              }
            </tbody>
          </table>
        </div>
      } @else if (shown.warnings.length === 0) {
        <p class="quiet">There were none at {{ timeOf(shown.atMs) }}.</p>
      }
    }
  `,
})
export class DeadLetterTable {
  readonly #history = inject(History)
  /** Each message of the history has a new array, which must not cause a new listing. */
  readonly #types = computed(() => this.#history.node().entityTypes, { equal: (a, b) => a.join() === b.join() })

  readonly listing = resource({
    params: this.#types,
    loader: async ({ params: types, abortSignal }) => {
      const lists = await Promise.all(types.map((type) => listOf(type, abortSignal)))
      return {
        atMs: this.#history.node().at,
        letters: lists.flatMap(({ letters }) => letters).sort((a, b) => b.atMs - a.atMs),
        warnings: lists.flatMap(({ warnings }) => warnings),
      }
    },
  })

  timeOf(atMs: number): string {
    return formatTime(atMs, this.#history.node().at)
  }
}

const listOf = async (type: string, signal: AbortSignal) => {
  const page = await fetchJson<SummaryPage>('dead-letters', { type }, signal)
  if ('error' in page) return { letters: [], warnings: [`${type}: ${page.error}`] }
  const incomplete = `${type} has more than these ${page.letters.length}. "grapevine-rx dead-letters ${type}" lists all.`
  return { letters: page.letters.map((letter) => ({ ...letter, type })), warnings: page.hasMore ? [incomplete] : [] }
}
