import { type ChildProcess, fork } from 'node:child_process'
import { fileURLToPath } from 'node:url'

const thisFile = fileURLToPath(import.meta.url)

/** Resolves to the next message of a child process. Rejects if the process ends first. */
export const nextMessage = <T>(child: ChildProcess): Promise<T> =>
  new Promise((resolve, reject) => {
    child.once('message', (message) => resolve(message as T))
    child.once('exit', (code, signal) => reject(new Error(`a child process ended early (${code ?? signal})`)))
  })

/**
 * Calls a function in a new process, so that the heap and the compiled code of other measurements cannot affect it. The process
 * ends afterwards, so the function need not stop its nodes.
 *
 * @param moduleUrl The module that exports `measure` under its own name.
 * @param plan The argument of `measure`. It travels as JSON.
 */
export const inChildProcess = async <Plan, Result extends object>(
  moduleUrl: string,
  measure: (plan: Plan) => Promise<Result>,
  plan: Plan,
): Promise<Result> => {
  const child = fork(thisFile, [moduleUrl, measure.name, JSON.stringify(plan)], {
    execArgv: [...process.execArgv, '--expose-gc', '--no-deprecation'], // grapevine 1.0.6 uses deprecated APIs
    serialization: 'advanced', // keeps Infinity, which stands for a timeout
  })
  const result = await nextMessage<Result>(child)
  child.disconnect()
  return result
}

const serve = async ([moduleUrl = '', name = '', plan = '']: readonly string[]): Promise<void> => {
  process.on('disconnect', () => process.exit())
  const exported = (await import(moduleUrl)) as Record<string, (plan: unknown) => Promise<object>>
  process.send!(await exported[name]!(JSON.parse(plan)))
}

// No `await`: the measured module imports this one, and would wait for it forever.
if (process.argv[1] === thisFile) void serve(process.argv.slice(2))
