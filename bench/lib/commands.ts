import type { RunningProcess } from '../../test/support/processes.js'

type Commands = Record<string, (...parameters: never[]) => unknown>

/** Returns a function that runs a command in a child process. If a message is lost, the call times out. */
export const callerOf =
  <C extends Commands>() =>
  async <K extends keyof C>(
    child: RunningProcess,
    name: K,
    ...parameters: Parameters<C[K]>
  ): Promise<Awaited<ReturnType<C[K]>>> => {
    type Response = { readonly result: Awaited<ReturnType<C[K]>> }
    const { result } = await child.request<Response>([name, ...parameters], AbortSignal.timeout(60_000))
    return result
  }

/** Runs commands sent by the parent process, and replies with their results. */
export const serve = (commands: Commands): void => {
  process.on('message', ([name, ...parameters]: [string, ...never[]]) => {
    void Promise.resolve(commands[name]!(...parameters)).then((result) => process.send?.({ result }))
  })
  process.on('disconnect', () => process.exit(0))
}
