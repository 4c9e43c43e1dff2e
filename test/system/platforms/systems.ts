/** Sets up the stand-ins for macOS and Windows. */
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { execa } from 'execa'
import { cache, installNode } from '../../support/node-versions.js'
import { succeeds } from '../../support/processes.js'
import { type Defect, wineDefects } from './wine-defects.js'

export interface System {
  /**
   * Runs Node from the root of the repository (or its copy) and prints the output. Resolves to whether it succeeded.
   */
  readonly runNode: (args: readonly string[]) => Promise<boolean>
  /** Known defects in the stand-in itself. */
  readonly defects: readonly Defect[]
}

const root = join(import.meta.dirname, '../../..')

const run = execa({ stdio: 'inherit' })

export const macos = (): System => {
  // Clear `CI`, because no tests are skipped on Linux when it's set.
  const env = { NODE_OPTIONS: `--require "${join(import.meta.dirname, 'macos.cjs')}"`, CI: '' }
  return {
    runNode: async (args) => !(await run(process.execPath, args, { cwd: root, env, reject: false })).failed,
    defects: [],
  }
}

const wineEnv = { WINEPREFIX: join(cache, 'wine'), WINEDEBUG: '-all', WINEDLLOVERRIDES: 'mscoree,mshtml=' }
const driveC = join(wineEnv.WINEPREFIX, 'drive_c')

export const wine = async (): Promise<System> => {
  if (!succeeds('wine', '--version') || !succeeds('x86_64-w64-mingw32-ld', '--version')) {
    throw new Error('Run: apt-get install --no-install-recommends wine wine64 binutils-mingw-w64-x86-64')
  }
  const node = installNode(26, 'win-64')
  await configureWine()
  const cwd = await copyForWindows()
  const env = { ...wineEnv, NODE_OPTIONS: '--require C:/no-keep-alive.cjs' }
  // Under Wine, Node can write its output to a file, but not to a Linux pipe.
  const script = ': >output.log; wine "$@" </dev/null >output.log 2>&1 & tail -n +1 -f --pid $! output.log; wait $!'
  return {
    runNode: async (args) =>
      !(await run('sh', ['-c', script, 'sh', node, ...args], { cwd, env, reject: false })).failed,
    defects: wineDefects,
  }
}

const configureWine = async (): Promise<void> => {
  const preload = join(driveC, 'no-keep-alive.cjs')
  if (existsSync(preload)) return
  await run({ env: wineEnv })`wineboot --init`
  await run({ env: wineEnv })`wine winecfg -v win10`
  // esbuild, SWC and Jest's resolver need `ProcessPrng`, which Wine 8 only provides under another name.
  writeFileSync(
    join(driveC, 'prng.def'),
    'LIBRARY bcryptprimitives.dll\nEXPORTS\nProcessPrng = advapi32.SystemFunction036\n',
  )
  await run({ cwd: driveC })`x86_64-w64-mingw32-as -o empty.o /dev/null`
  await run({
    cwd: driveC,
  })`x86_64-w64-mingw32-ld --shared -e 0 -o windows/system32/bcryptprimitives.dll prng.def empty.o`
  // Wine 8 rejects Node's keep-alive socket option, which would make every `fetch` fail.
  writeFileSync(preload, "require('net').Socket.prototype.setKeepAlive = function () { return this }\n")
}

/**
 * Copies the working tree and installs its Windows dependencies. The path deliberately contains a space, as many users'
 * paths do.
 */
const copyForWindows = async (): Promise<string> => {
  const copy = join(cache, 'windows copy')
  mkdirSync(copy, { recursive: true })
  for (const name of readdirSync(copy)) if (name !== 'node_modules') rmSync(join(copy, name), { recursive: true })
  const { stdout: files } = await execa({ cwd: root, lines: true })`git ls-files --cached --others --exclude-standard`
  for (const file of files) if (existsSync(join(root, file))) cpSync(join(root, file), join(copy, file))

  const lock = readFileSync(join(copy, 'package-lock.json'))
  const installedLock = join(copy, 'node_modules/.installed-lock.json')
  if (existsSync(installedLock) && readFileSync(installedLock).equals(lock)) return copy
  await run({ cwd: copy })`npm ci --os=win32 --cpu=x64 --ignore-scripts --no-audit --no-fund`
  writeFileSync(installedLock, lock)
  return copy
}
