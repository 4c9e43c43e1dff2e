import { join } from 'node:path'
import { startNode } from '../../support/processes.js'

const root = join(__dirname, '../../..')
/** The preload script that makes the old package's scripts use our Gossiper. */
const preload = join(__dirname, 'fixtures/instead-of-old.cjs')

/** The directory where npm `grapevine` is installed. */
export const oldPackage = join(root, 'node_modules/grapevine')

export interface Ended {
  readonly code: number | undefined
  readonly output: string
}

/**
 * Runs an unmodified npm `grapevine` script in a child process, until it exits or `isEnough` accepts its output.
 *
 * @param args The command-line arguments for `node`.
 * @param timeoutMs How long to wait before killing the script. Its output so far is still returned.
 */
export const runOld = async (
  args: readonly string[],
  timeoutMs: number,
  isEnough: (output: string) => boolean = () => false,
): Promise<Ended> => {
  const script = startNode(['--require', preload, ...args], { cwd: root, timeout: timeoutMs })
  for (const stream of [script.child.stdout!, script.child.stderr!]) {
    stream.on('data', () => {
      if (isEnough(script.output)) script.kill()
    })
  }
  const { exitCode } = await script.exited
  return { code: exitCode, output: script.output }
}
