/** An invalid command line. The message says how to correct it. */
export class UsageError extends Error {
  override name = 'UsageError'
}
