export const emptyLine = '\n'

/**
 * Answers the messages that have no reply, such as pushes. Their sender would otherwise take the connection for a stuck one.
 *
 * The receiver sends one empty line for all messages within a third of `idleTimeoutMs`. That is before the probe that follows a large
 * push: a later line would pass for the answer to that probe, and hide that the push is stuck.
 */
export class KeepAlive {
  #cancel: (() => void) | undefined

  /** @param answerIn Sends the line after that time. Returns a function that cancels it. */
  constructor(
    private readonly idleTimeoutMs: number,
    private readonly answerIn: (ms: number) => () => void,
  ) {}

  received(): void {
    this.#cancel ??= this.answerIn(this.idleTimeoutMs / 3)
  }

  /** Call it when the connection closes, and whenever this side sends something: any line is an answer. */
  cancel(): void {
    this.#cancel?.()
    this.#cancel = undefined
  }
}
