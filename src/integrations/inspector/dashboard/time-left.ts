import { Component, computed, inject, input } from '@angular/core'
import { formatDuration } from '../../../lib/pure/clock.js'
import { injectExpiresAt } from '../../angular/signals.js'
import { Stream } from './stream.js'

/** The time until a member's value expires. Empty if it never does. */
@Component({ selector: 'time-left', template: `{{ text() }}` })
export class TimeLeft {
  readonly member = input.required<string>()
  readonly key = input.required<string>()
  readonly #stream = inject(Stream)
  readonly #expiresAtOf = injectExpiresAt()
  readonly #expiresAt = computed(() => this.#expiresAtOf(this.member(), this.key()))

  readonly text = computed(() => {
    const expiresAt = this.#expiresAt()
    if (expiresAt === undefined) return ''
    // Count from the last message rather than the clock, so the countdown freezes with the rest of the page.
    const last = this.#stream.lastLive()
    return last === undefined ? '' : `${formatDuration(expiresAt - last.browserMs)} left`
  })
}
