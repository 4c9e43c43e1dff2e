import type { Frame, PipeOutput } from './frame.js'
import type { Run } from './run.js'

/**
 * Asks the worker for the frame at the end of a run. Requests are self-contained, so a freshly started worker can
 * answer any of them.
 */
export interface Request {
  readonly run: Run
  /** The source of the visitor's pipe, or undefined if the pipe has been stopped. */
  readonly code: string | undefined
  readonly wantsTest: boolean
}

/**
 * The worker answers each request with the frame, and then with the pipe's output. It reports progress while a
 * simulation takes long, so if it falls silent, the visitor's pipe has hung.
 */
export type Answer =
  | { readonly kind: 'progress' }
  | { readonly kind: 'frame'; readonly frame: Frame; readonly test: string | undefined }
  | { readonly kind: 'pipe'; readonly output: PipeOutput }
