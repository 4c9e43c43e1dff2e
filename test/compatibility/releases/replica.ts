import { join } from 'node:path'
import { nssocketFlags } from '../../support/node-flags.js'
import { forkNode, type RunningProcess } from '../../support/processes.js'
import type { Actions } from './application/main.js'
import type { Call, FromProcess, Note, Setting } from './application/setting.js'
import { root } from './builds.js'

interface Waiting {
  readonly resolve: (value: never) => void
  readonly reject: (error: Error) => void
}

/** A process of the application, as the test sees it. */
export class Replica {
  readonly #process: RunningProcess
  readonly #notes: Note[] = []
  readonly #waiting = new Map<number, Waiting>()
  #lastId = 0

  /** @param bundle A result of `buildApplication`. */
  constructor(
    bundle: string,
    readonly setting: Setting,
  ) {
    this.#process = forkNode(bundle, [JSON.stringify(setting)], {
      nodeOptions: [...nssocketFlags, '--single-threaded-gc', '--no-turbo-inlining'],
      env: { ...process.env, NODE_PATH: join(root, 'node_modules') },
      stdio: 'pipe',
    })
    this.#process.child.on('message', (message: FromProcess) => this.#receive(message))
  }

  get name(): string {
    return this.setting.name
  }

  /** Waits for the start of the process. The arguments and the result travel as JSON. */
  call<A extends keyof Actions>(action: A, ...args: Parameters<Actions[A]>): Promise<Awaited<ReturnType<Actions[A]>>> {
    this.#lastId += 1
    const call: Call = { id: this.#lastId, action, args }
    return new Promise((resolve, reject) => {
      this.#waiting.set(call.id, { resolve, reject })
      this.#process.send(call)
      void this.#process.exited.then(() => reject(new Error(`${this.name} has ended: ${this.#process.output}`)))
    })
  }

  /** The values of its notes with this topic so far, also after its end. */
  noted<T = unknown>(topic: string): T[] {
    return this.#notes.filter((note) => note.topic === topic).map(({ value }) => value as T)
  }

  async kill(): Promise<void> {
    await this.#process.end('SIGKILL')
  }

  #receive(message: FromProcess): void {
    if (message.kind === 'note') this.#notes.push(message)
    else if (message.kind === 'result') this.#waiting.get(message.id)?.resolve(message.value as never)
    else this.#waiting.get(message.id)?.reject(new Error(`${this.name}: ${message.message}`))
  }
}
