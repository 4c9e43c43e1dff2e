import { EventEmitter, once } from 'node:events'
import { join } from 'node:path'
import { forkNode, type RunningProcess } from '../../support/processes.js'

interface Told {
  readonly id?: number
  readonly result?: unknown
  readonly event?: string
  readonly args?: readonly unknown[]
}

interface Answered {
  readonly resolve: (result: unknown) => void
  readonly reject: (cause: Error) => void
}

/** A child process running either npm `grapevine`'s Gossiper or ours. Re-emits that Gossiper's events. */
export class Member extends EventEmitter {
  readonly name: string
  readonly #process: RunningProcess
  readonly #loaded: Promise<unknown>
  readonly #waiting = new Map<number, Answered>()
  #calls = 0

  constructor(
    readonly kind: 'old' | 'new',
    options: { readonly port: number; readonly seeds: readonly string[]; readonly legacy?: boolean },
  ) {
    super()
    this.name = `127.0.0.1:${options.port}`
    const script = join(__dirname, 'fixtures/process.cjs')
    this.#process = forkNode(script, [kind, JSON.stringify(options)], { nodeOptions: ['--no-deprecation'] })
    this.#loaded = once(this, 'loaded')
    this.#process.child.on('message', ({ id, result, event, args = [] }: Told) => {
      if (event !== undefined) this.emit(event, ...args)
      else this.#waiting.get(id!)?.resolve(result)
    })
    this.#process.child.on('exit', () => {
      for (const { reject } of this.#waiting.values()) reject(new Error(`${this.name} (${kind}) has ended`))
    })
  }

  /** Calls a Gossiper method in the child process. For `start` and `stop`, resolves once their callback has run. */
  async call(method: string, ...args: unknown[]): Promise<unknown> {
    await this.#loaded
    const id = this.#calls++
    const answered = new Promise((resolve, reject) => this.#waiting.set(id, { resolve, reject }))
    this.#process.send({ id, method, args })
    return answered.finally(() => this.#waiting.delete(id))
  }

  async loaded(): Promise<void> {
    await this.#loaded
  }

  async kill(): Promise<void> {
    await this.#process.end('SIGKILL')
  }
}
