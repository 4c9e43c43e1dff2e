/** Runs programs inside the sandbox. All of them end with it. */
import { execa } from 'execa'
import { until } from '../chaos/deployment.js'
import { startProcess } from '../../support/processes.js'

/** Resolves to the output of a shell script, and rejects at its first command that fails. */
export const shell = async (script: string, input = ''): Promise<string> => {
  const { stdout } = await execa('bash', ['-ec', script], { input, timeout: 600_000 })
  return stdout.trim()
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
  const log = { file: logFile }
  const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`)
  void startProcess(program, args, { stdio: ['ignore', log, log], buffer: false }).exited.then(async () => {
    throw new Error(`${program} has ended:\n${await shell(`tail -n 20 ${logFile}`)}`)
  })
}
