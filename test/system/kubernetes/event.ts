import type { Project } from './guides.js'
import type { Pod } from './kubectl.js'
import type { Line, Logs } from './logs.js'
import type { Request } from './users.js'

/** An ordinary join or leave can cause this `rate-limit-local` warning. */
export const rateLimitWarning = /rate limit .* is counting some requests locally/

/** Warnings that pods log when five or more of them start at the same time and overload a two-core computer. */
export const overloadWarnings = [rateLimitWarning, /is starting .* late/]

/** What is known about an event once it's over. */
export interface Course {
  readonly startMs: number
  /** The pods that were running before the event. */
  readonly pods: readonly Pod[]
  /** What the pods have printed since the event started. */
  readonly lines: readonly Line[]
}

/** Something that happens to running pods while users are sending requests. */
export interface KubernetesEvent {
  /** The name that selects this event on the command line. */
  readonly name: string
  readonly title: string
  /** The project that the event builds its image from. Defaults to `'dns'`. */
  readonly project?: Project
  /** Whether `run` sends and checks its own requests, in which case only its result counts. */
  readonly hasOwnUsers?: boolean
  /**
   * Whether the event breaks something. If so, pods may log warnings or count rate limits locally, and alerts may fire.
   */
  readonly isFault?: boolean
  /** Warnings that pods may log even though nothing is broken. */
  readonly expectedWarnings?: readonly RegExp[]
  /**
   * Which pods the event loses:
   *
   * - `some`: the Service keeps routing to unresponsive pods, so users connect through an ingress. A job run that a
   *   lost pod started may be repeated.
   * - `all`: no pod can serve and all in-memory state is lost, so there are no users and only the result of `run`
   *   counts.
   */
  readonly lostPods?: 'some' | 'all'
  /**
   * The acceptable reasons for a request to fail, keyed by their names in the results table. By default, there are
   * none.
   */
  readonly excuses?: Readonly<Record<string, (request: Request, course: Course) => boolean>>
  /** The time limit for a request to a key's owner, or for a write to the store-backed map. */
  readonly maxRequestMs?: number
  /** Replaces the pods before the users arrive. */
  readonly prepare?: (logs: Logs) => Promise<void>
  /**
   * Performs the event. Resolves to what the operator saw once all pods are ready again, or rejects if that isn't what
   * the guide promises.
   */
  readonly run: (logs: Logs) => Promise<string>
}
