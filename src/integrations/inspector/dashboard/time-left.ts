import { Component, computed, inject, input } from '@angular/core'
import { formatDuration } from '../../../lib/pure/clock.js'
import { injectExpiresAt } from '../../angular/signals.js'
import { MapExpiries } from './map-expiries.js'
import { Stream } from './stream.js'

/** The time until a value expires, after a separator. Empty if it never does. */
@Component({ selector: 'time-left', template: `{{ text() }}` })
export class TimeLeft {
  /** The member that published the value. Unset for a shared map. */
  readonly member = input<string>()
  /** The name of the shared map that holds the value. */
  readonly map = input('')
  readonly key = input.required<string>()
  readonly #stream = inject(Stream)
  readonly #expiresAtOf = injectExpiresAt()
  readonly #mapExpiries = inject(MapExpiries)
  readonly #expiresAt = computed(() => {
    const member = this.member()
    if (member !== undefined) return this.#expiresAtOf(member, this.key())
    this.#stream.lastLive() // changes with every message, which may renew the TTL
    return this.#mapExpiries.expiresAt(this.map(), this.key())
  })

  readonly text = computed(() => {
    const expiresAt = this.#expiresAt()
    if (expiresAt === undefined) return ''
    // Count from the last message rather than the clock, so the countdown freezes with the rest of the page.
    const last = this.#stream.lastLive()
    return last === undefined ? '' : `· ${formatDuration(expiresAt - last.browserMs)} left`
  })
}
