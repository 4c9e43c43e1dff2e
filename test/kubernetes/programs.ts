/** Runs programs inside the sandbox. All of them end with it. */
import { execFile, spawn } from 'node:child_process'
import { openSync } from 'node:fs'
import { promisify } from 'node:util'
import { until } from '../chaos/deployment.js'

/** Resolves to the output of a shell script, and rejects at its first command that fails. */
export const shell = async (script: string, input = ''): Promise<string> => {
  const running = promisify(execFile)('bash', ['-ec', script], { timeout: 600_000 })
  running.child.stdin!.on('error', () => undefined).end(input) // a script may end without reading
  return (await running).stdout.trim()
}

export const untilSucceeds = (what: string, script: string): Promise<void> =>
  until(what, () =>
    shell(`${script} || { sleep 1; exit 1; }`).then(
      () => true,
      () => false,
    ),
  )

/** Starts a server that logs to `/var/log/PROGRAM.log`. The chaos test fails if it ends. */
export const startServer = (program: string, flags: Readonly<Record<string, string | number | boolean>>): void => {
  const logFile = `/var/log/${program}.log`
  const log = openSync(logFile, 'w')
  const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`)
  spawn(program, args, { stdio: ['ignore', log, log] }).on('exit', () => {
    void shell(`tail -n 20 ${logFile}`).then((lines) => {
      throw new Error(`${program} has ended:\n${lines}`)
    })
  })
}
