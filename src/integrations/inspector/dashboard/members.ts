import { Component, computed, inject, signal, untracked } from '@angular/core'
import { injectCluster } from '../../angular/index.js'
import { describeState } from '../../../features/common/words.js'
import { byUrgency, type Node, NodeLink, Nodes } from './nodes.js'
import { TimeLeft } from './time-left.js'
import { type Entry, firstEntries, searchTextOf, shortened } from './value-text.js'
import { View } from './view.js'

/** Maximum values per row. The rest are available through search or on the member's page. */
const maxValues = 8
/** Longer keys and values are shortened. The member's page shows them whole. */
const maxTextLength = 200
export const rowsPerPage = 12

/** A searchable table of members and their first few values, most urgent first. */
@Component({
  selector: 'member-table',
  imports: [NodeLink, TimeLeft],
  template: `
    <div class="heading">
      <h2>Members and values</h2>
      <input
        type="search"
        aria-label="Search members"
        placeholder="Search members and values"
        (input)="search.set(searchTextOf(field.value))"
        #field
      />
    </div>
    <table>
      <thead>
        <tr>
          <th scope="col">Name</th>
          <th scope="col">Status</th>
          <th scope="col" class="values">Values</th>
        </tr>
      </thead>
      <tbody>
        @for (row of rows().slice(0, limit()); track row.node.name) {
          @let node = row.node;
          <tr>
            <th scope="row">
              <node-link [name]="node.name" />
              <small class="optional">{{ placeOf(node) }}</small>
            </th>
            <td [class]="node.condition">
              <i class="mark"></i>{{ node.summary }}
              @if (node.sinceText) {
                <small>{{ node.sinceText }}</small>
              }
              @if (node.phi !== undefined && !node.conditions.includes('silent')) {
                <small class="optional">phi {{ node.phi.toFixed(1) }}</small>
              }
            </td>
            <td class="values">
              @let values = row.values();
              @for (value of values.first; track value.key) {
                <code
                  ><bdi>{{ shorten(value.key) }}</bdi
                  >: <bdi>{{ shorten(value.text) }}</bdi>&ngsp; <time-left [member]="node.name" [key]="value.key"
                /></code>
              }
              @if (values.first.length < values.count) {
                <a [href]="view.linkTo('node', node.name)">{{ values.first.length }} of {{ values.count }} values</a>
              } @else if (values.first.some(isLong)) {
                <a [href]="view.linkTo('node', node.name)">Show whole values</a>
              }
            </td>
          </tr>
        } @empty {
          <tr>
            <td colspan="3" class="quiet">{{ search() === '' ? 'No members yet.' : 'No matching members.' }}</td>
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
  readonly searchTextOf = searchTextOf
  readonly #cluster = injectCluster()
  readonly #nodes = inject(Nodes)

  /**
   * Rows update on every change, but read only the values they show. A search may have to scan every value, so it
   * reruns only when the node list changes, about once a second.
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
        const texts = [
          node.name,
          node.status,
          ...node.conditions.flatMap((condition) => [condition, condition.replaceAll('-', ' ')]),
          describeState(node),
          node.address,
          node.zone,
          ...node.roles,
          ...(node.standDowns ?? []),
        ]
        if (texts.some((text) => text.toLowerCase().includes(wanted)))
          return [{ node, values: computed(() => valuesWith('')) }]
        const found = untracked(() => valuesWith(wanted))
        return found.first.length > 0 ? [{ node, values: () => found }] : []
      })
  })

  shorten(text: string): string {
    return shortened(text, maxTextLength)
  }

  isLong({ key, text }: Entry): boolean {
    return Math.max(key.length, text.length) > maxTextLength
  }

  /** Formats a member's roles, zone and address. Omits the default zone, since it's just the host from the address. */
  placeOf({ roles, zone, address }: Node): string {
    return [...roles, ...(address.startsWith(`${zone}:`) ? [] : [zone]), address].join(' · ')
  }
}

interface Row {
  readonly node: Node
  readonly values: () => { readonly first: readonly Entry[]; readonly count: number }
}
