import { DestroyRef, inject, Injectable, signal } from '@angular/core'
import { serverSentEvents } from '../src/integrations/angular/server-sent-events.js'
import type { Measurements } from '../src/integrations/inspector/http/measurements.js'

/** The charts show this many measurements: two minutes. */
const mostMeasurements = 120
/** The server sends one each second. */
const silenceMs = 10_000

/** What the inspected node measures, each second. */
@Injectable({ providedIn: 'root' })
export class MeasurementHistory {
  /** Oldest first. */
  readonly all = signal<readonly Measurements[]>([])

  constructor() {
    const subscription = serverSentEvents<Measurements>('measurements', { silenceMs }).subscribe((latest) =>
      this.all.update((past) => [...past, latest].slice(-mostMeasurements)),
    )
    inject(DestroyRef).onDestroy(() => subscription.unsubscribe())
  }
}
