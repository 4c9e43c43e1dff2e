import type { Answer, Request } from '../run/requests.js'

const pipeTimeoutMs = 3000

export interface WorkerEvents {
  readonly answered: (answer: Answer) => void
  readonly pipeStopped: (code: string, problem: string) => void
  readonly failed: (message: string) => void
}

/**
 * Sends requests to the worker, one at a time. If the worker hangs or throws after running a pipe, we blame the pipe
 * and continue in a new worker without it. This doesn't hide library bugs: runs are deterministic, so they recur in the
 * new worker.
 */
export class WorkerClient {
  #worker: Worker | undefined
  #request: Request | undefined
  /**
   * The source of the pipe running in the worker. We keep it between requests, because promises and timers can still
   * run its code.
   */
  #runningCode: string | undefined
  #watchdog: ReturnType<typeof setTimeout> | undefined

  constructor(
    private readonly url: string,
    private readonly events: WorkerEvents,
  ) {}

  get isBusy(): boolean {
    return this.#request !== undefined
  }

  ask(request: Request): void {
    this.#request = request
    this.#worker ??= this.#start()
    this.#worker.postMessage(request)
    this.#resetWatchdog()
  }

  /** Terminates the worker. The next request starts a new one. */
  stop(): void {
    clearTimeout(this.#watchdog)
    this.#worker?.terminate()
    this.#worker = undefined
    this.#request = undefined
    this.#runningCode = undefined
  }

  #start(): Worker {
    const worker = new Worker(this.url)
    worker.onmessage = ({ data }: MessageEvent<Answer>) => this.#receive(data)
    worker.onerror = (event: Event) => {
      const message = event instanceof ErrorEvent ? event.message : 'the library could not be loaded'
      if (this.#runningCode === undefined) {
        this.stop()
        this.events.failed(message)
      } else {
        event.preventDefault()
        this.#stopPipe(this.#runningCode, `Your pipe threw an error and was stopped. ${message}`)
      }
    }
    return worker
  }

  #receive(answer: Answer): void {
    if (answer.kind === 'pipe') this.#request = undefined
    if (answer.kind === 'frame') this.#runningCode = this.#request?.code
    this.#resetWatchdog()
    this.events.answered(answer)
  }

  #resetWatchdog(): void {
    clearTimeout(this.#watchdog)
    const code = this.#runningCode
    if (!this.isBusy || code === undefined) return
    const problem = `Your pipe was stopped after blocking for ${pipeTimeoutMs / 1000} s. Check it for an infinite loop.`
    this.#watchdog = setTimeout(() => this.#stopPipe(code, problem), pipeTimeoutMs)
  }

  #stopPipe(code: string, problem: string): void {
    this.stop()
    this.events.pipeStopped(code, problem)
  }
}
