import type { ProgressBar, Terminal } from './simulate/progress-bar.js'

/** What a command works with. */
export interface CommandEnvironment {
  /** The version of the package. */
  readonly version: string
  readonly stdin?: NodeJS.ReadStream
  readonly stdout: Terminal
  readonly stderr: Terminal
  /** Aborts when the user presses Ctrl-C or the process is told to end. */
  readonly signal: AbortSignal
}

/** One command. It gets the arguments after its name, and throws a `UsageError` if they make no sense. */
export type Command = (
  argv: readonly string[],
  environment: CommandEnvironment & { readonly progress: ProgressBar },
) => Promise<void> | void
