// Tests and benchmarks start processes with execa. This module adds what they need for a process that runs beside them.
import { on } from 'node:events'
import { fileURLToPath } from 'node:url'
import { stripVTControlCharacters } from 'node:util'
import { execa, execaSync, type Options, type Subprocess } from 'execa'
import { BehaviorSubject, filter, firstValueFrom, timeout } from 'rxjs'

/** How a process has ended. Both fields are `undefined` if it could not start. */
export interface Exit {
  readonly exitCode: number | undefined
  readonly signal: string | undefined
}

type Message = object | string | number

/** A process that runs beside a test. Unlike a subprocess of execa, it is not a promise, so an async function can return it. */
export class RunningProcess {
  /** The streams, events and process id. */
  readonly child: Subprocess
  /** Resolves when the process has ended and its output is complete. It never rejects. */
  readonly exited: Promise<Exit>
  readonly #output = new BehaviorSubject('')

  /** @param options Those of execa. With `buffer: false`, `output` stays empty. */
  constructor(program: string, args: readonly string[], options: Options = {}) {
    // By default, execa would kill a process that takes more than 5 s to shut down.
    const allOptions: Options = { ...options, buffer: false, reject: false, forceKillAfterDelay: false }
    const child = execa(program, args, allOptions)
    this.child = child
    const append = (chunk: unknown): void => this.#output.next(this.output + stripVTControlCharacters(String(chunk)))
    if (options.buffer !== false) for (const stream of [child.stdout, child.stderr]) stream?.on('data', append)
    child.on('error', append)
    this.exited = child.then(({ exitCode, signal }) => ({ exitCode, signal })).finally(() => this.#output.complete())
  }

  /** The standard output and standard error so far, without colors. */
  get output(): string {
    return this.#output.value
  }

  /** Resolves to the output as soon as it contains the text. Rejects with the output if the process ends or the time runs out. */
  async prints(text: string | RegExp, timeoutMs = 90_000): Promise<string> {
    const hasText = (output: string): boolean => (typeof text === 'string' ? output.includes(text) : text.test(output))
    if (hasText(this.output)) return this.output
    return firstValueFrom(this.#output.pipe(filter(hasText), timeout(timeoutMs))).catch(() => {
      throw this.#error(`has not printed "${String(text)}"`)
    })
  }

  /** Sends an IPC message. If the process has ended, the message is dropped and `nextMessage` rejects. */
  send(message: Message): void {
    this.child.send(message, () => undefined)
  }

  /** Resolves to the next IPC message. Rejects if the process ends first, or if the signal aborts. */
  async nextMessage<T>(signal?: AbortSignal): Promise<T> {
    if (this.child.connected) {
      for await (const [message] of on(this.child, 'message', { close: ['close'], signal })) return message as T
    }
    throw this.#error(`has ended without a message: ${JSON.stringify(await this.exited)}`)
  }

  /** Sends an IPC message, and resolves like `nextMessage`. */
  request<T>(message: Message, signal?: AbortSignal): Promise<T> {
    this.send(message)
    return this.nextMessage(signal)
  }

  /** Sends a signal. Returns `false` if the process has already ended. */
  kill(signal: NodeJS.Signals = 'SIGTERM'): boolean {
    return this.child.pid !== undefined && this.child.kill(signal)
  }

  /** Sends a signal, and waits until the process has ended. */
  end(signal: NodeJS.Signals): Promise<Exit> {
    this.kill(signal)
    return this.exited
  }

  #error(problem: string): Error {
    return new Error(`"${this.child.spawnargs.join(' ')}" ${problem}\n${this.output}`)
  }
}

const running = new Set<RunningProcess>()

/** Kills all processes of `startProcess`, `startNode` and `forkNode`. Pass it to `afterEach` or `afterAll`. */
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

/** Starts Node. To run TypeScript, begin the arguments with `sourceFlags`. */
export const startNode = (args: readonly string[], options?: Options): RunningProcess =>
  startProcess(process.execPath, args, options)

/** Starts a script with an IPC channel. By default, messages travel as JSON, and the script shares the output of this process. */
export const forkNode = (
  script: string | URL,
  args: readonly string[] = [],
  { nodeOptions = process.execArgv, ...options }: Options = {},
): RunningProcess => {
  const path = typeof script === 'string' ? script : fileURLToPath(script)
  return startNode([...nodeOptions, path, ...args], { ipc: true, serialization: 'json', stdio: 'inherit', ...options })
}

/** Runs Node until it ends, and resolves to its exact output. Rejects with that output if the process fails. */
export const runNode = (args: readonly string[], options: Pick<Options, 'cwd' | 'env' | 'timeout'> = {}) =>
  execa(process.execPath, args, { ...options, stripFinalNewline: false })

/** Whether the program is installed and exits with the code 0. */
export const succeeds = (program: string, ...args: string[]): boolean =>
  !execaSync(program, args, { stdio: 'ignore', reject: false }).failed
