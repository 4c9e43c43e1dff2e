import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { execaSync } from 'execa'

/** Copies a project from test/support/projects to `folder`, and installs its packages from the lockfile. */
export const install = (project: string, folder: string): void => {
  cpSync(join('test/support/projects', project), folder, { recursive: true })
  const flags = ['--no-audit', '--no-fund', '--ignore-scripts', '--engine-strict=false']
  execaSync('npm', ['ci', ...flags], { cwd: folder })
}
