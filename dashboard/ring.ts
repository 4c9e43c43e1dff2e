import { Component, computed, inject } from '@angular/core'
import { injectCluster } from '../src/integrations/angular/index.js'
import { byName } from './by-name.js'
import { MeasurementHistory } from './measurements.js'
import { Selection } from './selection.js'

/** The names of more members would overlap. */
const mostNames = 16
const radius = 90
/** The lines show the contacts of so many measurements. */
const recentSeconds = 10

/** The members on a circle, with a line from the inspected node to each peer that it has just contacted. */
@Component({
  selector: 'cluster-ring',
  template: `
    <svg viewBox="-170 -118 340 236" role="img" [attr.aria-label]="summary()">
      @for (line of lines(); track line.name) {
        <line [attr.x1]="line.from.x" [attr.y1]="line.from.y" [attr.x2]="line.to.x" [attr.y2]="line.to.y" />
      }
      @for (node of nodes(); track node.name) {
        <g [class]="node.status" [class.self]="node.name === self()" [class.selected]="node.name === selection.name()">
          <circle [attr.cx]="node.x" [attr.cy]="node.y" [attr.r]="size()" (click)="selection.toggle(node.name)">
            <title>{{ node.name }}: {{ node.status }}</title>
          </circle>
          @if (hasNames() || node.name === selection.name()) {
            <text
              [attr.x]="node.x * 1.17"
              [attr.y]="node.y * 1.17 + 3"
              [attr.text-anchor]="node.x === 0 ? 'middle' : node.x < 0 ? 'end' : 'start'"
            >
              {{ node.label }}
            </text>
          }
        </g>
      }
    </svg>
    <p>Lines: contacts of this node in the last ${recentSeconds} s.</p>
  `,
})
export class Ring {
  readonly selection = inject(Selection)
  readonly #members = injectCluster().members
  readonly #history = inject(MeasurementHistory).all

  readonly self = computed(() => this.#history().at(-1)?.node)
  readonly hasNames = computed(() => this.#members().size <= mostNames)
  readonly size = computed(() => Math.max(1.5, Math.min(7, 250 / this.#members().size)))
  readonly nodes = computed(() => {
    const members = [...this.#members().values()].sort(byName)
    return members.map(({ name, status }, i) => {
      const angle = (2 * Math.PI * i) / members.length - Math.PI / 2
      return {
        name,
        label: shorten(name),
        status,
        x: round(radius * Math.cos(angle)),
        y: round(radius * Math.sin(angle)),
      }
    })
  })
  readonly #places = computed(() => new Map(this.nodes().map((node) => [node.name, node])))
  readonly lines = computed(() => {
    const latest = this.#history().at(-1)
    const from = this.#places().get(latest?.node ?? '')
    if (latest === undefined || from === undefined) return []
    const recent = this.#history().slice(-recentSeconds)
    return [...new Set(recent.flatMap(({ contacted }) => contacted))].flatMap((name) => {
      const to = this.#places().get(name)
      return to === undefined ? [] : [{ name, from, to }]
    })
  })
  readonly summary = computed(() => {
    const failed = this.nodes()
      .filter(({ status }) => status === 'failed')
      .map(({ name }) => name)
    return `${this.nodes().length} members in a circle. Failed: ${failed.join(', ') || 'none'}`
  })
}

const round = (length: number): number => Math.round(length * 10) / 10

/** Names of pods and addresses differ at their end. */
const shorten = (name: string): string => (name.length > 10 ? `…${name.slice(-9)}` : name)
