import { fileURLToPath } from 'node:url'

const thisFile = fileURLToPath(import.meta.url)

/**
 * Calls a function in a fresh process, isolated from other measurements' heap and compiled code. The process exits
 * afterwards, so the function doesn't need to stop its nodes.
 *
 * @param moduleUrl The module that exports `measure` under its own name.
 * @param plan The argument to `measure`, which is passed as JSON.
 * @param nodeOptions Extra flags for Node.
 */
export const inChildProcess = async <Plan, Result extends object>(
  moduleUrl: string,
  measure: (plan: Plan) => Promise<Result>,
  plan: Plan,
  nodeOptions: readonly string[] = [],
): Promise<Result> => {
  // Import this lazily, because the measured process also loads this module, and execa would inflate its memory usage.
  const { forkNode } = await import('../../test/support/processes.js')
  const measured = forkNode(thisFile, [moduleUrl, measure.name, JSON.stringify(plan)], {
    nodeOptions: [...process.execArgv, ...nodeOptions, '--expose-gc', '--no-deprecation'], // grapevine 1.0.6 uses deprecated APIs
    serialization: 'advanced', // preserves Infinity, which represents a timeout
  })
  const result = await measured.nextMessage<Result>()
  measured.child.disconnect()
  return result
}

const serve = async ([moduleUrl = '', name = '', plan = '']: readonly string[]): Promise<void> => {
  process.on('disconnect', () => process.exit())
  const exported = (await import(moduleUrl)) as Record<string, (plan: unknown) => Promise<object>>
  process.send!(await exported[name]!(JSON.parse(plan)))
}

// Don't `await` here: the measured module imports this one, so that would deadlock.
if (process.argv[1] === thisFile) void serve(process.argv.slice(2))
