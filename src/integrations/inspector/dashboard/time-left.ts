import { Component, computed, inject, input } from '@angular/core'
import { formatDuration } from '../../../lib/pure/clock.js'
import { injectExpiresAt } from '../../angular/signals.js'
import { History } from './history.js'

/** The time until a member's value expires. Empty if it never does. */
@Component({ selector: 'time-left', template: `{{ text() }}` })
export class TimeLeft {
  readonly member = input.required<string>()
  readonly key = input.required<string>()
  readonly #history = inject(History)
  readonly #expiresAtOf = injectExpiresAt()
  readonly #expiresAt = computed(() => this.#expiresAtOf(this.member(), this.key()))

  readonly text = computed(() => {
    const expiresAt = this.#expiresAt()
    if (expiresAt === undefined) return ''
    // Reading this signal updates the countdown on each inspector message, about once a second. Unlike a timer, the
    // messages stop while we're disconnected, so the countdown freezes with the rest of the page.
    this.#history.latest()
    return `${formatDuration(expiresAt - Date.now())} left`
  })
}
