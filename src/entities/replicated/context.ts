import type { EntitiesContext } from '../context.js'
import type { LossReports } from './loss-reports.js'

/** The objects that all parts of the replicated backend share. */
export interface ReplicatedContext extends EntitiesContext {
  readonly losses: LossReports
}
