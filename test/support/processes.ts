// Helpers on top of execa for processes that run alongside a test or benchmark.
import { on } from 'node:events'
import { fileURLToPath } from 'node:url'
import { stripVTControlCharacters } from 'node:util'
import { execa, execaSync, type Options, type Subprocess } from 'execa'
import { BehaviorSubject, filter, firstValueFrom, timeout } from 'rxjs'

/** How a process exited. Both fields are `undefined` if it failed to start. */
export interface Exit {
  readonly exitCode: number | undefined
  readonly signal: string | undefined
}

type Message = object | string | number

/**
 * A process that runs alongside a test. Unlike an execa subprocess, it isn't a promise, so an async function can return
 * it.
 */
export class RunningProcess {
  /** The underlying process, for its streams, events and pid. */
  readonly child: Subprocess['nodeChildProcess']
  /** Resolves once the process has exited and all its output has been read. Never rejects. */
  readonly exited: Promise<Exit>
  readonly #output = new BehaviorSubject('')

  /** @param options Options for execa. With `buffer: false`, `output` stays empty. */
  constructor(program: string, args: readonly string[], options: Options = {}) {
    // By default, execa would kill a process that takes more than 5 s to shut down.
    const allOptions: Options = { ...options, buffer: false, reject: false, forceKillAfterDelay: false }
    const subprocess = execa(program, args, allOptions)
    const child = subprocess.nodeChildProcess
    this.child = child
    const append = (chunk: unknown): void => this.#output.next(this.output + stripVTControlCharacters(String(chunk)))
    if (options.buffer !== false) for (const stream of [child.stdout, child.stderr]) stream?.on('data', append)
    child.on('error', append)
    this.exited = subprocess
      .then(({ exitCode, signal }) => ({ exitCode, signal }))
      .finally(() => this.#output.complete())
  }

  /** The combined stdout and stderr so far, without color codes. */
  get output(): string {
    return this.#output.value
  }

  /**
   * Resolves with the output once it contains `text`. Rejects, quoting the output, if the process exits first or the
   * timeout expires.
   */
  async prints(text: string | RegExp, timeoutMs = 90_000): Promise<string> {
    const hasText = (output: string): boolean => (typeof text === 'string' ? output.includes(text) : text.test(output))
    if (hasText(this.output)) return this.output
    return firstValueFrom(this.#output.pipe(filter(hasText), timeout(timeoutMs))).catch(() => {
      throw this.#error(`has not printed "${String(text)}"`)
    })
  }

  /** Sends an IPC message. If the process has exited, the message is dropped and `nextMessage` rejects. */
  send(message: Message): void {
    this.child.send(message, () => undefined)
  }

  /** Resolves with the next IPC message. Rejects if the process exits first or the signal aborts. */
  async nextMessage<T>(signal?: AbortSignal): Promise<T> {
    if (this.child.connected) {
      for await (const [message] of on(this.child, 'message', { close: ['close'], signal })) return message as T
    }
    throw this.#error(`has ended without a message: ${JSON.stringify(await this.exited)}`)
  }

  /** Sends an IPC message, and waits for the next one as `nextMessage` does. */
  request<T>(message: Message, signal?: AbortSignal): Promise<T> {
    this.send(message)
    return this.nextMessage(signal)
  }

  /** Sends a signal. Returns `false` if the process has already exited. */
  kill(signal: NodeJS.Signals = 'SIGTERM'): boolean {
    return this.child.pid !== undefined && this.child.kill(signal)
  }

  /** Sends a signal, and waits for the process to exit. */
  end(signal: NodeJS.Signals): Promise<Exit> {
    this.kill(signal)
    return this.exited
  }

  #error(problem: string): Error {
    return new Error(`"${this.child.spawnargs.join(' ')}" ${problem}\n${this.output}`)
  }
}

const running = new Set<RunningProcess>()

/** Kills every process started by `startProcess`, `startNode` or `forkNode`. Pass it to `afterEach` or `afterAll`. */
export const killProcesses = async (): Promise<void> => {
  await Promise.all([...running].map((one) => one.end('SIGKILL')))
}

process.on('exit', () => void killProcesses())

/** Starts a program without a shell. */
export const startProcess = (program: string, args: readonly string[], options?: Options): RunningProcess => {
  const started = new RunningProcess(program, args, options)
  running.add(started)
  void started.exited.then(() => running.delete(started))
  return started
}

/** Starts a Node process. To run TypeScript, put `sourceFlags` first in `args`. */
export const startNode = (args: readonly string[], options?: Options): RunningProcess =>
  startProcess(process.execPath, args, options)

/** Starts a script with an IPC channel. By default, messages are sent as JSON and the script inherits our stdio. */
export const forkNode = (
  script: string | URL,
  args: readonly string[] = [],
  { nodeOptions = process.execArgv, ...options }: Options = {},
): RunningProcess => {
  const path = typeof script === 'string' ? script : fileURLToPath(script)
  return startNode([...nodeOptions, path, ...args], { ipc: true, serialization: 'json', stdio: 'inherit', ...options })
}

/** Runs Node to completion, and resolves with its exact output. Rejects with that output if the process fails. */
export const runNode = (args: readonly string[], options: Pick<Options, 'cwd' | 'env' | 'timeout'> = {}) =>
  execa(process.execPath, args, { ...options, stripFinalNewline: false })

/** Runs a program, and returns whether it's installed and exits with code 0. */
export const succeeds = (program: string, ...args: string[]): boolean =>
  !execaSync(program, args, { stdio: 'ignore', reject: false }).failed
