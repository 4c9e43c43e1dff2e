import { execFileSync } from 'node:child_process'

/** Installs versions that differ from the devDependencies into a folder of their own. */
export const install = (folder: string, packages: readonly string[]): void => {
  const flags = ['--no-audit', '--no-fund', '--ignore-scripts', '--prefer-offline', '--engine-strict=false']
  execFileSync('npm', ['install', '--prefix', folder, ...flags, ...packages], { stdio: 'pipe' })
}
