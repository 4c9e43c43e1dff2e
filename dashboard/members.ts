import { Component, computed, inject, signal } from '@angular/core'
import { injectCluster } from '../src/integrations/angular/index.js'
import { byName } from './by-name.js'
import { MeasurementHistory } from './measurements.js'
import { Selection } from './selection.js'

/** Failed members come first. */
const rank = { failed: 0, alive: 1, left: 2 }

/** All members with their values, with a search. */
@Component({
  selector: 'member-table',
  template: `
    <input
      type="search"
      aria-label="Search"
      placeholder="Search names and values"
      (input)="search.set(field.value)"
      #field
    />
    <div class="scroll" tabindex="0" role="region" aria-label="Members">
      <table>
        <thead>
          <tr>
            <th scope="col">Name</th>
            <th scope="col">Status</th>
            <th scope="col">Address</th>
            <th scope="col" class="number">Phi</th>
            <th scope="col">Values</th>
          </tr>
        </thead>
        <tbody>
          @for (row of rows(); track row.name) {
            <tr [class.selected]="selection.name() === row.name">
              <th scope="row">
                <button
                  type="button"
                  [attr.aria-pressed]="selection.name() === row.name"
                  (click)="selection.toggle(row.name)"
                >
                  {{ row.name }}
                </button>
              </th>
              <td [class]="row.status">{{ row.status }}</td>
              <td>{{ row.address }}</td>
              <td class="number">{{ phi()[row.name]?.toFixed(1) }}</td>
              <td class="values">
                @for (value of row.values; track $index) {
                  <code>{{ value }}</code>
                }
              </td>
            </tr>
          } @empty {
            <tr>
              <td colspan="5">{{ search() === '' ? 'No members yet' : 'No member matches' }}</td>
            </tr>
          }
        </tbody>
      </table>
    </div>
  `,
})
export class Members {
  readonly selection = inject(Selection)
  readonly search = signal('')
  readonly #members = injectCluster().members
  readonly #history = inject(MeasurementHistory).all
  readonly phi = computed(() => this.#history().at(-1)?.phi ?? {})

  readonly #all = computed(() =>
    [...this.#members().values()]
      .sort((one, other) => rank[one.status] - rank[other.status] || byName(one, other))
      .map(({ name, status, address, values }) => ({ name, status, address, values: textsOf(values) })),
  )
  readonly rows = computed(() => {
    const wanted = this.search().toLowerCase()
    return this.#all().filter((row) =>
      Object.values(row)
        .flat()
        .some((text) => text.toLowerCase().includes(wanted)),
    )
  })
}

const textsOf = (values: object): string[] =>
  Object.entries(values)
    .map(([key, value]) => `${key}: ${typeof value === 'string' ? value : JSON.stringify(value)}`)
    .sort()
