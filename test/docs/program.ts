import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { cleanUp } from '../gossip/network/transport/sockets.js'
import { sourceFlags } from '../support/node-flags.js'
import { type RunningProcess, startNode } from '../support/processes.js'
import { root } from './support.js'

/**
 * Runs code from the docs in its own process, which `closeAll` kills.
 *
 * @param modules The program's other files, keyed by file name.
 */
export const start = (
  code: string,
  args: readonly string[] = [],
  env: NodeJS.ProcessEnv = {},
  modules: Readonly<Record<string, string>> = {},
): RunningProcess => {
  const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-docs-'))
  const file = join(folder, 'program.mts')
  writeFileSync(file, code)
  for (const [name, source] of Object.entries(modules)) writeFileSync(join(folder, name), source)
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'))
  const program = startNode([...sourceFlags, file, ...args], { cwd: root, env })
  cleanUp(() => rmSync(folder, { recursive: true }))
  cleanUp(() => program.kill('SIGKILL'))
  return program
}

/** Strips the library's warnings from a program's output, because a busy machine can trigger them. */
export const withoutDiagnostics = (output: string): string => output.replace(/^grapevine-rx warning .*\n/gm, '')
