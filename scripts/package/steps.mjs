// What the parts of scripts/check-package.mjs share: temporary projects, and running programs in them.
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { execaSync } from 'execa'

export const root = join(import.meta.dirname, '../..')
export const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))

/** The folder that holds all projects. */
export const temp = mkdtempSync(join(tmpdir(), 'grapevine-rx-package-'))
process.on('exit', () => rmSync(temp, { recursive: true, force: true }))
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(1))

/** Makes an empty project. No project finds the packages of another. */
export function createProject(name) {
  const folder = join(temp, name)
  mkdirSync(folder)
  writeFileSync(join(folder, 'package.json'), '{ "private": true }')
  return folder
}

/** The project of a user, into which the check installs the tarball. */
export const project = createProject('user')

export class Failed extends Error {}

/** Runs a program and returns its output; the error of a failure contains the output. With `isSilent`, a warning is a failure. */
export function run(command, args, { cwd = project, env = {}, isSilent = false, timeoutMs = 300_000 } = {}) {
  const options = { cwd, env, timeout: timeoutMs, reject: false, stripFinalNewline: false }
  const { failed, message, escapedCommand, stdout, stderr } = execaSync(command, args, options)
  if (failed) throw new Failed(message)
  if (isSilent && stderr !== '') throw new Failed(`${escapedCommand} has printed a warning:\n${stdout}${stderr}`)
  return stdout
}

export const npmInstall = (cwd, ...args) =>
  void run('npm', ['install', '--no-audit', '--no-fund', '--prefer-offline', ...args], { cwd })

export async function step(title, action) {
  const begin = Date.now()
  const detail = await action()
  console.log(`ok  ${title}${detail ? ` (${detail})` : ''}  ${((Date.now() - begin) / 1000).toFixed(1)} s`)
}
