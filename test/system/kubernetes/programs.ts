/** Runs programs inside the sandbox. They're all killed when the sandbox exits. */
import { execa } from 'execa'
import { until } from '../chaos/deployment.js'
import { startProcess } from '../../support/processes.js'

/** Runs a shell script and resolves to its output. Rejects as soon as a command fails. */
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

/** Starts a server that logs to `/var/log/PROGRAM.log`. The chaos test fails if the server exits. */
export const startServer = (program: string, flags: Readonly<Record<string, string | number | boolean>>): void => {
  const logFile = `/var/log/${program}.log`
  const log = { file: logFile }
  const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`)
  void startProcess(program, args, { stdio: ['ignore', log, log], buffer: false }).exited.then(async () => {
    throw new Error(`${program} has ended:\n${await shell(`tail -n 20 ${logFile}`)}`)
  })
}
