import type { Frame, PipeOutput } from './frame.js'
import type { Run } from './run.js'

/** The page asks the worker for the picture at the end of a run. Each request is complete, so a new worker can answer any. */
export interface Request {
  readonly run: Run
  /** The pipe of the visitor; absent after it has been stopped. */
  readonly code: string | undefined
  readonly wantsTest: boolean
}

/** The worker answers each request twice. If the second answer does not come, the pipe of the visitor hangs. */
export type Answer =
  | { readonly kind: 'frame'; readonly frame: Frame; readonly test: string | undefined }
  | { readonly kind: 'pipe'; readonly output: PipeOutput }
