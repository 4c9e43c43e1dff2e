import type { Project } from './guides.js'
import type { Pod } from './kubectl.js'
import type { Line, Logs } from './logs.js'
import type { Request } from './users.js'

/** An ordinary join or leave can cause this `rate-limit-local` warning. */
export const rateLimitWarning = /rate limit .* is counting some requests locally/

/** Five or more pods that start at once overload a computer with two cores, and say so. */
export const overloadWarnings = [rateLimitWarning, /is starting .* late/]

/** What is known about an event after it has ended. */
export interface Course {
  readonly startMs: number
  /** The pods before the event. */
  readonly pods: readonly Pod[]
  /** What the pods have printed since its start. */
  readonly lines: readonly Line[]
}

/** Something that happens to running pods, while users send requests. */
export interface KubernetesEvent {
  /** The name for the command line. */
  readonly name: string
  readonly title: string
  /** The project from which the event builds its image. Default `'dns'`. */
  readonly project?: Project
  /** Whether `run` sends requests and judges them, so that only its result counts. */
  readonly hasOwnUsers?: boolean
  /** Whether something is broken, so that pods may log warnings, alerts may fire, and a pod may count a rate limit alone. */
  readonly isFault?: boolean
  /** What pods may log although nothing is broken. */
  readonly expectedWarnings?: readonly RegExp[]
  /**
   * - `some`: the Service goes on sending to silent pods, so the users come through an ingress. Their run of the job may be repeated.
   * - `all`: nobody can serve, and all state in memory is gone. So there are no users, and only the result of `run` counts.
   */
  readonly lostPods?: 'some' | 'all'
  /** The reasons for which a request may fail, by their names in the table. Default: none. */
  readonly excuses?: Readonly<Record<string, (request: Request, course: Course) => boolean>>
  /** The longest time that a request to the owner of a key, or a write to the map with a store, may take. */
  readonly maxRequestMs?: number
  /** Replaces the pods before the users arrive. */
  readonly prepare?: (logs: Logs) => Promise<void>
  /** Resolves to what the operator has seen, when all pods are ready again. Rejects if that is not what the guide promises. */
  readonly run: (logs: Logs) => Promise<string>
}
