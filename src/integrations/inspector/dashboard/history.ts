import { Injectable, signal } from '@angular/core'
import {
  addSample,
  type Changes,
  emptySeries,
  type HistoryMessage,
  type LoggedEvent,
  type LoggedJob,
  type NodeView,
} from '../message.js'

/** The browser's copy of the inspector's history. Kept if the connection is lost. */
@Injectable({ providedIn: 'root' })
export class History {
  /** `undefined` until the first message. */
  readonly latest = signal<NodeView | undefined>(undefined)
  readonly series = signal(emptySeries)
  readonly events = signal<readonly LoggedEvent[]>([])
  readonly jobs = signal<readonly LoggedJob[]>([])

  /**
   * Returns the inspected node. Safe to call from child components, because they aren't created until the first message
   * has arrived.
   */
  node(): NodeView {
    const node = this.latest()
    if (node === undefined) throw new Error('no message has arrived from the inspector yet')
    return node
  }

  receive({ node, series, sample, events, jobs }: HistoryMessage): void {
    // A stopped node no longer reports owners, so keep the previous view.
    const { status, hasLeft } = node
    this.latest.update((known) => (known && status === 'stopped' ? { ...known, status, hasLeft } : node))
    if (series !== undefined) {
      this.series.set(series)
      this.events.set([])
      this.jobs.set([])
    }
    if (sample !== undefined) this.series.update((known) => addSample(known, sample))
    this.events.update((known) => applyChanges(known, events))
    this.jobs.update((known) => applyChanges(known, jobs))
  }
}

const applyChanges = <T extends { id: string }>(known: readonly T[], { set, deleted }: Changes<T>): readonly T[] => {
  const outdated = new Set([...deleted, ...set.map(({ id }) => id)])
  return outdated.size === 0 ? known : [...known.filter(({ id }) => !outdated.has(id)), ...set]
}
