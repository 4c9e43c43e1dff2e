import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { execaSync } from 'execa'

/** Installs the packages of a folder of test/support/projects into a temporary folder, from its lock file. */
export const install = (project: string, folder: string): void => {
  cpSync(join('test/support/projects', project), folder, { recursive: true })
  const flags = ['--no-audit', '--no-fund', '--ignore-scripts', '--prefer-offline', '--engine-strict=false']
  execaSync('npm', ['ci', ...flags], { cwd: folder })
}
