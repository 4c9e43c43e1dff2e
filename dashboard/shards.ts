import { Component, computed, inject } from '@angular/core'
import { byName } from './format.js'
import { History } from './history.js'
import { NodeLink } from './nodes.js'

/** For each type of entity, the shards that each member owns and backs up. */
@Component({
  selector: 'entity-shards',
  imports: [NodeLink],
  template: `
    <div class="heading">
      <h2>Shards of entities</h2>
      <ul class="legend">
        <li class="color-0"><i class="stroke"></i>owned</li>
        <li class="warning"><i class="stroke"></i>without a backup</li>
        <li class="others"><i class="stroke"></i>backups</li>
      </ul>
    </div>
    <div class="scroll" tabindex="0" role="region" aria-label="Shards of entities">
      @for (type of types(); track type.name) {
        <h3>
          {{ type.name }} <small>{{ type.owned }} shards have an owner</small>
          @if (type.withoutBackup > 0) {
            <span class="state warning">&ngsp;{{ type.withoutBackup }} without a backup</span>
          }
        </h3>
        <ul>
          @for (row of type.rows; track row.name) {
            <li class="shards">
              <node-link [name]="row.name" />
              <span class="bar" aria-hidden="true">
                <i class="color-0" [style.width.%]="(100 * (row.owned - row.withoutBackup)) / type.most"></i>
                <i class="warning" [style.width.%]="(100 * row.withoutBackup) / type.most"></i>
                <i class="others" [style.width.%]="(100 * row.backedUp) / type.most"></i>
              </span>
              <span class="number quiet">{{ row.owned }} owned, {{ row.backedUp }} backups</span>
            </li>
          }
        </ul>
      } @empty {
        <p class="quiet">No live member has entities.</p>
      }
    </div>
  `,
})
export class EntityShards {
  readonly #history = inject(History)

  readonly types = computed(() => {
    const all = this.#history
      .node()
      .shards.flatMap(([name, types]) => Object.entries(types).map(([type, counts]) => ({ name, type, ...counts })))
    return [...new Set(all.map(({ type }) => type))].sort().map((name) => {
      const rows = all.filter(({ type }) => type === name).sort(byName)
      const sumOf = (count: 'owned' | 'withoutBackup'): number => rows.reduce((sum, row) => sum + row[count], 0)
      const most = Math.max(1, ...rows.map(({ owned, backedUp }) => owned + backedUp))
      return { name, rows, most, owned: sumOf('owned'), withoutBackup: sumOf('withoutBackup') }
    })
  })
}
