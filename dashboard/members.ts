import { Component, computed, inject, signal, untracked } from '@angular/core'
import { injectCluster } from '../src/integrations/angular/index.js'
import { formatDuration } from '../src/core/lib/clock.js'
import { byUrgency, type Node, Nodes } from './nodes.js'
import { type Entry, firstEntries } from './values.js'
import { View } from './view.js'

/** A row shows at most this many values. The search and the page of the member have the others. */
const maxValues = 4
const rowsPerPage = 50

/** The members with their first values, the most urgent first, with a search. */
@Component({
  selector: 'member-table',
  template: `
    <div class="heading">
      <h2>Members</h2>
      <input
        type="search"
        aria-label="Search members"
        placeholder="Search names, roles, zones and values"
        (input)="search.set(field.value.toLowerCase())"
        #field
      />
    </div>
    <table>
      <thead>
        <tr>
          <th scope="col">Name</th>
          <th scope="col">Status</th>
          <th scope="col" class="optional">Roles</th>
          <th scope="col" class="optional">Zone</th>
          <th scope="col" class="optional">Address</th>
          <th scope="col" class="optional number">Phi</th>
          <th scope="col" class="optional number">Lag</th>
          <th scope="col" class="values">Values</th>
        </tr>
      </thead>
      <tbody>
        @for (row of rows().slice(0, limit()); track row.node.name) {
          @let node = row.node;
          <tr>
            <th scope="row">
              <a [href]="view.linkTo('node', node.name)">{{ node.name }}</a>
            </th>
            <td [class]="node.condition"><i class="mark"></i>{{ node.summary }}</td>
            <td class="optional">{{ node.roles.join(', ') }}</td>
            <td class="optional">{{ node.zone }}</td>
            <td class="optional">{{ node.address }}</td>
            <td class="optional number">{{ node.phi?.toFixed(1) }}</td>
            <td class="optional number">{{ node.lagMs > 0 ? formatDuration(node.lagMs) : '' }}</td>
            <td class="values">
              @let values = row.values();
              @for (value of values.first; track value.key) {
                <code>{{ value.key }}: {{ value.text }}</code>
              }
              @if (values.first.length < values.count) {
                <span class="quiet">{{ values.first.length }} of {{ values.count }} values</span>
              }
            </td>
          </tr>
        } @empty {
          <tr>
            <td colspan="8" class="quiet">{{ search() === '' ? 'No members yet.' : 'No member matches.' }}</td>
          </tr>
        }
      </tbody>
    </table>
    @if (rows().length > limit()) {
      <button type="button" (click)="limit.set(rows().length)">Show all {{ rows().length }}</button>
    }
  `,
})
export class Members {
  readonly view = inject(View)
  readonly search = signal('')
  readonly limit = signal(rowsPerPage)
  readonly formatDuration = formatDuration
  readonly #cluster = injectCluster()
  readonly #nodes = inject(Nodes)

  /**
   * A row follows each change of its member, and reads only the values that it shows. A search may have to read all values, so it
   * runs only when the nodes change, which is about once a second.
   */
  readonly rows = computed(() => {
    const wanted = this.search()
    return this.#nodes
      .all()
      .toSorted(byUrgency)
      .flatMap((node): Row[] => {
        const entries = this.#cluster.entries(node.name)
        const valuesWith = (text: string) => ({
          first: firstEntries(entries(), text, maxValues),
          count: entries().size,
        })
        const texts = [node.name, node.status, node.condition, node.address, node.zone, ...node.roles]
        if (texts.some((text) => text.toLowerCase().includes(wanted)))
          return [{ node, values: computed(() => valuesWith('')) }]
        const found = untracked(() => valuesWith(wanted))
        return found.first.length > 0 ? [{ node, values: () => found }] : []
      })
  })
}

interface Row {
  readonly node: Node
  readonly values: () => { readonly first: readonly Entry[]; readonly count: number }
}
