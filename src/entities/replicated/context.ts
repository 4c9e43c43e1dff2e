import type { PauseDetector } from '../../lib/pause-detector.js'
import type { EntitiesContext } from '../context.js'
import type { LossReports } from './loss-reports.js'

/** The objects that all parts of the replicated backend share. */
export interface ReplicatedContext extends EntitiesContext {
  readonly losses: LossReports
  /** Only lossy entities check it. */
  readonly pauseDetector: PauseDetector
}
