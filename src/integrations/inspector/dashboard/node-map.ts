import { Component, computed, inject } from '@angular/core'
import { byUrgency, conditions, type Node, Nodes } from './nodes.js'
import { View } from './view.js'

/**
 * In clusters larger than this, nodes are drawn as small squares. Only those most in need of attention get full tiles.
 */
const maxTiles = 40
const maxUrgentTiles = 8

/**
 * An overview of the members, grouped by role. Members that have left are counted but not drawn, since they pile up
 * with every deploy.
 */
@Component({
  selector: 'node-map',
  template: `
    <div class="heading">
      <h2>Nodes</h2>
      <ul class="legend">
        @for (each of counts(); track each.condition) {
          <li [class]="each.condition"><i class="mark"></i>{{ each.count }} {{ each.condition }}</li>
        }
      </ul>
    </div>
    @for (group of groups(); track $index) {
      <div class="group">
        <h3>
          {{ group.title }} <small>{{ group.nodes.length }}</small>
        </h3>
        @if (group.tiles; as tiles) {
          <div class="tiles">
            @for (node of tiles; track node.name) {
              <a [class]="node.condition" [href]="view.linkTo('node', node.name)" [title]="node.name">
                <i class="mark"></i>{{ nodes.labelOf(node.name) }}
                @if (node.summary !== 'ready') {
                  <small>{{ node.summary }}</small>
                }
              </a>
            }
            @if (tiles.length < group.nodes.length) {
              <small>and {{ group.nodes.length - tiles.length }} more</small>
            }
          </div>
        } @else {
          <!-- The table of members has the same links for keyboards and screen readers. -->
          <div class="squares" aria-hidden="true">
            @for (node of group.nodes; track node.name) {
              <a
                class="mark"
                tabindex="-1"
                [class]="node.condition"
                [href]="view.linkTo('node', node.name)"
                [title]="node.name + ': ' + node.summary"
              ></a>
            }
          </div>
        }
      </div>
    } @empty {
      <p class="quiet">No members yet.</p>
    }
  `,
})
export class NodeMap {
  readonly nodes = inject(Nodes)
  readonly view = inject(View)

  readonly counts = computed(() =>
    conditions
      .map((condition) => ({
        condition,
        count: this.nodes.all().filter((node) => node.condition === condition).length,
      }))
      .filter(({ count }) => count > 0),
  )

  readonly groups = computed((): readonly Group[] => {
    const present = this.nodes.all().filter(({ status }) => status !== 'left')
    const isLarge = present.length > maxTiles
    const withoutRole = present.some(({ roles }) => roles.length > 0) ? 'no role' : 'all'
    const titleOf = ({ roles }: Node): string => roles.join(', ') || withoutRole
    const byRoles = [...new Set(present.map(titleOf))].sort().map((title) => {
      const nodes = present.filter((node) => titleOf(node) === title)
      return { title, nodes, tiles: isLarge ? undefined : nodes }
    })
    const urgent = isLarge ? present.filter(({ condition }) => condition !== 'ready').sort(byUrgency) : []
    if (urgent.length === 0) return byRoles
    return [{ title: 'attention', nodes: urgent, tiles: urgent.slice(0, maxUrgentTiles) }, ...byRoles]
  })
}

interface Group {
  readonly title: string
  readonly nodes: readonly Node[]
  /** The nodes to draw as tiles. If `undefined`, every node is drawn as a small square instead. */
  readonly tiles: readonly Node[] | undefined
}
