import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { stripVTControlCharacters } from 'node:util'
import { BehaviorSubject, filter, firstValueFrom, timeout } from 'rxjs'
import { cleanUp } from '../network/transport/sockets.js'
import { sourceFlags } from '../support/node-flags.js'
import { root } from './support.js'

/**
 * Runs the code of a page in a process of its own, which `closeAll` ends.
 *
 * @param modules The other files of the program, by name.
 */
export const start = (
  code: string,
  args: readonly string[] = [],
  env: NodeJS.ProcessEnv = {},
  modules: Readonly<Record<string, string>> = {},
) => {
  const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-docs-'))
  const file = join(folder, 'program.mts') // tsx resolves `grapevine-rx` to the sources only in TypeScript files
  writeFileSync(file, code)
  for (const [name, source] of Object.entries(modules)) writeFileSync(join(folder, name), source)
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'))
  const child = spawn(process.execPath, [...sourceFlags, file, ...args], {
    cwd: root,
    env: { ...process.env, ...env },
  })
  cleanUp(() => rmSync(folder, { recursive: true }))
  cleanUp(() => child.kill('SIGKILL'))
  const output$ = new BehaviorSubject('')
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (text: Buffer) => output$.next(output$.value + stripVTControlCharacters(text.toString())))
  }
  const exited = once(child, 'exit')
  return {
    pid: child.pid,
    output: () => output$.value,
    prints: (text: string | RegExp) =>
      firstValueFrom(
        output$.pipe(
          filter((output) => (typeof text === 'string' ? output.includes(text) : text.test(output))),
          timeout(90_000),
        ),
      ).catch(() => {
        throw new Error(`the program has not printed "${String(text)}", but:\n${output$.value}`)
      }),
    /** Writes to the standard input of the process. */
    type: (text: string) => void child.stdin.write(text),
    /** Resolves with the exit code and the signal that ended the process. */
    exited,
    /** Sends a signal, and resolves like `exited`. */
    end(signal: NodeJS.Signals) {
      child.kill(signal)
      return exited
    },
  }
}

/** Leaves out the lines that a program prints as `severity: message`, because a busy machine may cause some. */
export const withoutDiagnostics = (output: string): string => output.replace(/^(info|warning): .*\n/gm, '')
