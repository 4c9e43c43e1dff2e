import { spawn } from 'node:child_process'
import { join } from 'node:path'

const root = join(__dirname, '../../..')
/** Gives scripts of the old package the Gossiper of this library. */
const preload = join(__dirname, 'fixtures/instead-of-old.cjs')

/** Where the old package is installed. */
export const oldPackage = join(root, 'node_modules/grapevine')

export interface Ended {
  readonly code: number | null
  readonly output: string
}

/**
 * Runs a script of the old package unchanged, in a process of its own: until it ends, or has said enough.
 *
 * @param args What `node` is called with.
 * @param timeoutMs The script is ended after this time; what it said until then tells what was missing.
 */
export const runOld = (
  args: readonly string[],
  timeoutMs: number,
  isEnough: (output: string) => boolean = () => false,
): Promise<Ended> =>
  new Promise((resolve, reject) => {
    const child = spawn(process.execPath, ['--require', preload, ...args], { cwd: root, timeout: timeoutMs })
    let output = ''
    const collect = (text: Buffer): void => {
      output += text.toString()
      if (isEnough(output)) child.kill()
    }
    child.stdout.on('data', collect)
    child.stderr.on('data', collect)
    child.on('error', reject)
    child.on('close', (code) => resolve({ code, output }))
  })
