import { Component, computed, inject, signal, untracked } from '@angular/core'
import { injectCluster, type MemberView } from '../src/integrations/angular/index.js'
import { byName } from './by-name.js'
import { MeasurementHistory } from './measurements.js'
import { Selection } from './selection.js'

/** Failed members come first. */
const rank = { failed: 0, alive: 1, left: 2 }

/** A row shows at most this many values. The search finds the others. */
const maxValues = 20

/** All members with their first values, with a search. */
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
                @if (row.values.length < row.valueCount) {
                  <span>{{ row.values.length }} of {{ row.valueCount }} values</span>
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
  readonly #cluster = injectCluster()
  readonly #history = inject(MeasurementHistory).all
  readonly phi = computed(() => this.#history().at(-1)?.phi ?? {})

  readonly #members = computed(() =>
    [...this.#cluster.members().values()]
      .sort((one, other) => rank[one.status] - rank[other.status] || byName(one, other))
      .map((member) => ({ member, entries: this.#cluster.entries(member.name) })),
  )

  /** Without a search, a row follows each change, and reads only the values that it shows. */
  readonly #liveRows = computed(() =>
    this.#members().map(({ member, entries }) => computed(() => rowOf(member, entries(), ''))),
  )

  /** A search may have to read all values, so it runs once for each measurement, not for each change. */
  readonly #foundRows = computed(() => {
    const wanted = this.search().toLowerCase()
    this.#history()
    return this.#members().flatMap(({ member, entries }) => {
      const isFound = [member.name, member.status, member.address].some((text) => text.toLowerCase().includes(wanted))
      const row = rowOf(member, untracked(entries), isFound ? '' : wanted)
      return isFound || row.values.length > 0 ? [row] : []
    })
  })

  readonly rows = computed(() => (this.search() === '' ? this.#liveRows().map((row) => row()) : this.#foundRows()))
}

/** A member with its first values that contain `wanted`. */
const rowOf = ({ name, status, address }: MemberView, entries: ReadonlyMap<string, unknown>, wanted: string) => {
  const values: string[] = []
  for (const [key, value] of entries) {
    const text = `${key}: ${typeof value === 'string' ? value : JSON.stringify(value)}`
    if (text.toLowerCase().includes(wanted) && values.push(text) === maxValues) break
  }
  return { name, status, address, values, valueCount: entries.size }
}
