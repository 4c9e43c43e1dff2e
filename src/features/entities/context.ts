import type { OutboxRelay } from './runtime/outbox/outbox-relay.js'
import type { TimerGuard } from './runtime/timers/timer-guard.js'
import type { RuntimeContext } from './runtime/context.js'

/** The settings and services that all components of one entity type share on one node. */
export interface EntitiesContext extends RuntimeContext {
  readonly relay: OutboxRelay
  readonly timerGuard: TimerGuard
}
