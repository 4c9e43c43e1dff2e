import { afterRenderEffect, Component, computed, type ElementRef, inject, untracked, viewChild } from '@angular/core'
import { injectCluster } from '../src/integrations/angular/index.js'
import { MeasurementHistory } from './measurements.js'
import { Selection } from './selection.js'

/** The scale is fixed, so that a quiet cluster looks quiet. Higher values are drawn at the top. */
const topPhi = 8
const phiMarks = [0, 2, 4, 6, 8]
/** The time axis grows with the history. */
const spansSeconds = [30, 60, 120]
/** Room for the labels of the axes. */
const marginPx = 18

/** Phi of each live peer over the last two minutes. */
@Component({
  selector: 'phi-chart',
  template: `
    <canvas #canvas role="img" [attr.aria-label]="summary()"></canvas>
    <p>{{ summary() }}.</p>
  `,
})
export class PhiChart {
  private readonly canvas = viewChild.required<ElementRef<HTMLCanvasElement>>('canvas')
  readonly #history = inject(MeasurementHistory).all
  readonly #members = injectCluster().members
  readonly #selected = inject(Selection).name

  readonly summary = computed(() => {
    const phis = Object.entries(this.#history().at(-1)?.phi ?? {})
    const [name, phi] = phis.reduce((one, other) => (other[1] > one[1] ? other : one), ['', -1])
    return name === '' ? 'No live peers' : `Highest now: ${name} with ${phi.toFixed(1)}`
  })

  constructor() {
    afterRenderEffect(() => this.#draw())
  }

  /** Draws on a canvas: hundreds of lines in SVG would take most of a second on a phone. */
  #draw(): void {
    const canvas = this.canvas().nativeElement
    const history = this.#history()
    const selected = this.#selected()
    const scale = devicePixelRatio
    const { clientWidth: width, clientHeight: height } = canvas
    Object.assign(canvas, { width: width * scale, height: height * scale })
    const context = canvas.getContext('2d')
    const latest = history.at(-1)
    if (context === null || latest === undefined) return
    const { color, accentColor, outlineColor: failedColor } = getComputedStyle(canvas)
    const seconds = spansSeconds.find((span) => span >= history.length) ?? history.length
    const x = (at: number): number => width - ((latest.at - at) / 1000 / seconds) * (width - marginPx)
    const y = (phi: number): number => height - marginPx - Math.min(1, phi / topPhi) * (height - 2 * marginPx)

    context.scale(scale, scale)
    Object.assign(context, { font: '11px system-ui', fillStyle: color, lineJoin: 'round' })
    for (const phi of phiMarks) context.fillText(String(phi), 0, y(phi) + 4)
    context.fillText(`${seconds} s ago`, marginPx, height - 3)
    context.fillText('now', width - context.measureText('now').width, height - 3)
    context.globalAlpha = 0.2
    for (const phi of phiMarks) context.fillRect(marginPx, y(phi), width, 1)

    // The chart follows the measurements, not each change of a value.
    for (const { name, status } of untracked(this.#members).values()) {
      const isMarked = name === selected || status === 'failed'
      context.globalAlpha = isMarked ? 1 : selected === undefined ? 0.5 : 0.15
      context.strokeStyle = status === 'failed' ? failedColor : accentColor
      context.lineWidth = isMarked ? 2 : 1
      context.beginPath()
      for (const [i, { at, phi }] of history.entries()) {
        const value = phi[name]
        if (value === undefined) continue
        if (history[i - 1]?.phi[name] === undefined) context.moveTo(x(at), y(value))
        else context.lineTo(x(at), y(value))
      }
      context.stroke()
    }
  }
}
