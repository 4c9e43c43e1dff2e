import { Component, input } from '@angular/core'
import { formatBytes, formatCount } from '../../../features/common/words.js'
import type { NodeView } from '../message.js'

/** A share counts as nearly full above this percentage. The `GrapevineNodeNearlyFull` alert uses the same threshold. */
const nearlyFullPercent = 80

/** Describes how much of its shares of bytes and keys the inspected node has used. */
export const sharesOf = ({ shares }: NodeView) =>
  [
    {
      ...shares.bytes,
      limit: 'maxStateBytes',
      format: formatBytes,
      unit: '',
      rule: 'A share is a third of the space that peers and other writers leave free.',
    },
    {
      ...shares.keys,
      limit: 'maxKeysPerPeer',
      format: formatCount,
      unit: ' keys',
      rule: "A share is eight ninths of the keys that this node's other writers leave free.",
    },
  ].map(({ namespace, used, max, limit, format, unit, rule }) => ({
    limit,
    rule,
    writer: namespace === undefined ? 'the application' : `the namespace "${namespace}"`,
    percent: Math.round((100 * used) / max),
    usage: `${format(used)} of ${format(max)}${unit}`,
    isNearlyFull: 100 * used > nearlyFullPercent * max,
  }))

/** Explains a full or nearly full share: who has filled it, which limit applies, and what to do. */
@Component({
  selector: 'share-warning',
  template: `
    <div class="note" [class]="share().percent < 100 ? 'warning' : 'error'">
      <p>
        <b>This node is {{ share().percent < 100 ? 'nearly full' : 'full' }}:</b> {{ share().writer }} has used
        {{ share().percent }}% of its share of <code>limits.{{ share().limit }}</code> ({{ share().usage }}). If a write
        doesn't fit, <code>set</code> throws and a sink drops it.
      </p>
      <p>{{ share().rule }} Publish less, or raise the limit on all nodes.</p>
    </div>
  `,
})
export class ShareWarning {
  readonly share = input.required<ReturnType<typeof sharesOf>[number]>()
}
