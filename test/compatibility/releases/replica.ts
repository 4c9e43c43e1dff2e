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

/** The test's handle on one application process. */
export class Replica {
  readonly #process: RunningProcess
  readonly #notes: Note[] = []
  readonly #waiting = new Map<number, Waiting>()
  #lastId = 0

  /** @param bundle The path of a bundle built by `buildApplication`. */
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

  /** Calls an action in the process once it has started. The arguments and result are serialized as JSON. */
  call<A extends keyof Actions>(action: A, ...args: Parameters<Actions[A]>): Promise<Awaited<ReturnType<Actions[A]>>> {
    this.#lastId += 1
    const call: Call = { id: this.#lastId, action, args }
    return new Promise((resolve, reject) => {
      this.#waiting.set(call.id, { resolve, reject })
      this.#process.send(call)
      void this.#process.exited.then(() => reject(new Error(`${this.name} has ended: ${this.#process.output}`)))
    })
  }

  /** Returns the values that the process has noted under a topic. Still works after the process has exited. */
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
