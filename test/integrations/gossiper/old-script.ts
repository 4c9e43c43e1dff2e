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
 * Runs a script of the old package unchanged, in a process of its own: until it ends, or has said enough.
 *
 * @param args What `node` is called with.
 * @param timeoutMs The script is ended after this time; what it said until then tells what was missing.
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
