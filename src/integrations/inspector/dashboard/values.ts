import { Component, computed, inject, Injector, input, runInInjectionContext, signal, untracked } from '@angular/core'
import { injectSharedMap } from '../../angular/index.js'
import { History } from './history.js'
import { TimeLeft } from './time-left.js'
import { firstEntries, searchTextOf, shortened } from './value-text.js'

/** Maximum values per list. The rest are available through search. */
const maxValues = 100
/** Longer values are shortened until the user expands them, since a hundred of them would be slow to lay out. */
const maxTextLength = 10_000

/** A searchable list of a map's values. */
@Component({
  selector: 'value-list',
  imports: [TimeLeft],
  template: `
    <div class="heading">
      <h3>{{ heading() }} · {{ summary() }}</h3>
      @if (entries().size > 10 || search() !== '') {
        <input
          type="search"
          placeholder="Search"
          [attr.aria-label]="'Search ' + heading()"
          (input)="search.set(searchTextOf(field.value))"
          #field
        />
      }
    </div>
    @if (isLoading()) {
      <p class="note warning">This node is still loading the map, so its entries may be missing or out of date.</p>
    }
    <dl class="scroll" tabindex="0">
      @for (entry of shown(); track entry.key) {
        <dt>
          <bdi>{{ entry.key }}</bdi>
        </dt>
        <dd>
          @if (entry.text.length <= ${maxTextLength} || expanded().includes(entry.key)) {
            <bdi>{{ entry.text }}</bdi>
          } @else {
            <bdi>{{ shortened(entry.text, 500) }}</bdi>&ngsp;
            <button type="button" (click)="expand(entry.key)">Show the whole value</button>
          }
          <span>&ngsp;<time-left [member]="member()" [map]="map()" [key]="entry.key" /></span>
        </dd>
      }
    </dl>
    @if (shown().length === ${maxValues} && entries().size > ${maxValues}) {
      <p class="quiet">Showing the first ${maxValues}. Use search to find the rest.</p>
    } @else if (shown().length === 0 && search() !== '') {
      <p class="quiet">No matching values.</p>
    }
  `,
})
export class ValueList {
  readonly heading = input.required<string>()
  readonly entries = input.required<ReadonlyMap<string, unknown>>()
  /** The member that published the values. Unset for a shared map. */
  readonly member = input<string>()
  /** The name of the shared map that holds the values. */
  readonly map = input('')
  /** Whether the entries may be incomplete or out of date, because the node is still loading them. */
  readonly isLoading = input(false)
  readonly search = signal('')
  /** The keys whose long values the user has expanded. */
  readonly expanded = signal<readonly string[]>([])
  readonly shortened = shortened
  readonly searchTextOf = searchTextOf
  readonly #history = inject(History)

  readonly summary = computed(() => {
    const { size } = this.entries()
    return this.isLoading() ? 'loading' : `${size} ${size === 1 ? 'key' : 'keys'}`
  })

  /** The entries to show. A search may have to read all values, so it reruns once a second, not on every change. */
  readonly shown = computed(() => {
    if (this.search() === '') return firstEntries(this.entries(), '', maxValues)
    this.#history.latest()
    return firstEntries(untracked(this.entries), this.search(), maxValues)
  })

  expand(key: string): void {
    this.expanded.update((keys) => [...keys, key])
  }
}

/** The shared maps that the inspector may show. */
@Component({
  selector: 'shared-maps',
  imports: [ValueList],
  template: `
    <h2>Shared maps</h2>
    @for (map of maps(); track map.name) {
      <value-list
        [heading]="map.name"
        [map]="map.name"
        [entries]="map.entries()"
        [isLoading]="loading().includes(map.name)"
      />
    }
  `,
})
export class SharedMaps {
  readonly #history = inject(History)
  readonly #injector = inject(Injector)
  readonly #names = computed(() => this.#history.node().maps, { equal: (a, b) => a.join('/') === b.join('/') })

  readonly loading = computed(() => this.#history.node().loadingMaps)
  readonly maps = computed(() =>
    this.#names().map((name) => ({
      name,
      entries: runInInjectionContext(this.#injector, () => injectSharedMap(name)),
    })),
  )
}
