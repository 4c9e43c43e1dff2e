// Helpers for scripts/check-package.mjs and its steps, which create temporary projects and run programs in them.
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { execaSync } from 'execa'

export const root = join(import.meta.dirname, '../..')
export const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))

/** The temporary folder that holds all the projects. */
export const temp = mkdtempSync(join(tmpdir(), 'grapevine-rx-package-'))
process.on('exit', () => rmSync(temp, { recursive: true, force: true }))
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(1))

/** Creates an empty project that can't resolve any other project's packages. */
export function createProject(name) {
  const folder = join(temp, name)
  mkdirSync(folder)
  writeFileSync(join(folder, 'package.json'), '{ "private": true }')
  return folder
}

/** A stand-in for a user's project, where the check installs the tarball. */
export const project = createProject('user')

export class Failed extends Error {}

/**
 * Runs a program and returns its stdout. If it fails, throws an error that includes the output. With `isSilent`,
 * anything on stderr also counts as a failure.
 */
export function run(command, args, { cwd = project, env = {}, isSilent = false, timeoutMs = 300_000 } = {}) {
  const options = { cwd, env, timeout: timeoutMs, reject: false, stripFinalNewline: false }
  const { failed, message, escapedCommand, stdout, stderr } = execaSync(command, args, options)
  if (failed) throw new Failed(message)
  if (isSilent && stderr !== '') throw new Failed(`${escapedCommand} printed a warning:\n${stdout}${stderr}`)
  return stdout
}

export const npmInstall = (cwd, ...args) =>
  void run('npm', ['install', '--no-audit', '--no-fund', '--prefer-offline', ...args], { cwd })

export async function step(title, action) {
  const begin = Date.now()
  const detail = await action()
  console.log(`ok  ${title}${detail ? ` (${detail})` : ''}  ${((Date.now() - begin) / 1000).toFixed(1)} s`)
}
