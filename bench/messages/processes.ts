import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'

type Commands = Record<string, (...parameters: never[]) => unknown>

const running = new Set<ChildProcess>()

export const stopProcesses = (): void => {
  for (const child of running) child.kill('SIGKILL')
  running.clear()
}

process.on('exit', stopProcesses)

/** Lets `stopProcesses` end a process. */
export const track = (child: ChildProcess): ChildProcess => {
  running.add(child)
  return child
}

/** Starts a file of this folder. */
export const startProcess = (file: string): ChildProcess => track(fork(fileURLToPath(new URL(file, import.meta.url))))

/** Returns a function that runs a command in a child. A lost message shows as a timeout. */
export const callerOf =
  <C extends Commands>() =>
  async <K extends keyof C>(
    child: ChildProcess,
    name: K,
    ...parameters: Parameters<C[K]>
  ): Promise<Awaited<ReturnType<C[K]>>> => {
    child.send([name, ...parameters])
    const [answer] = (await once(child, 'message', { signal: AbortSignal.timeout(60_000) })) as unknown[]
    return (answer as { result: Awaited<ReturnType<C[K]>> }).result
  }

/** Runs the commands of the parent process. */
export const serve = (commands: Commands): void => {
  process.on('message', ([name, ...parameters]: [string, ...never[]]) => {
    void Promise.resolve(commands[name]!(...parameters)).then((result) => process.send?.({ result }))
  })
  process.on('disconnect', () => process.exit(0))
}
