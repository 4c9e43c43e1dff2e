import type { Answer, Request } from '../run/requests.js'

const pipeTimeoutMs = 3000

export interface WorkerEvents {
  readonly answered: (answer: Answer) => void
  readonly pipeHung: () => void
  readonly failed: (message: string) => void
}

/** Asks the worker one request at a time, and replaces the worker if the pipe of the visitor hangs. */
export class WorkerClient {
  #worker: Worker | undefined
  #isBusy = false
  #watchdog: ReturnType<typeof setTimeout> | undefined

  constructor(
    private readonly url: string,
    private readonly events: WorkerEvents,
  ) {}

  get isBusy(): boolean {
    return this.#isBusy
  }

  ask(request: Request): void {
    this.#isBusy = true
    this.#worker ??= this.#start()
    this.#worker.postMessage(request)
  }

  /** Ends the worker. The next request starts a new one. */
  stop(): void {
    clearTimeout(this.#watchdog)
    this.#worker?.terminate()
    this.#worker = undefined
    this.#isBusy = false
  }

  #start(): Worker {
    const worker = new Worker(this.url)
    worker.onmessage = ({ data }: MessageEvent<Answer>) => this.#receive(data)
    worker.onerror = (event: Event) => {
      this.stop()
      this.events.failed(event instanceof ErrorEvent ? event.message : 'the library could not be loaded')
    }
    return worker
  }

  #receive(answer: Answer): void {
    clearTimeout(this.#watchdog)
    if (answer.kind === 'pipe') this.#isBusy = false
    else this.#watchdog = setTimeout(() => this.#giveUp(), pipeTimeoutMs)
    this.events.answered(answer)
  }

  #giveUp(): void {
    this.stop()
    this.events.pipeHung()
  }
}
