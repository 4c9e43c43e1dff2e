// Finds the other versions of Node that some slow tests and checks need. CONTRIBUTING.md lists their sources.
import { existsSync, rmSync, symlinkSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { execaSync } from 'execa'
import { succeeds } from './processes.js'

/** It is outside the repository, so that it survives `npm ci`, and Node for Windows cannot find the packages for Linux. */
export const cache = join(homedir(), '.cache/grapevine-rx')

/** Installs Node from conda-forge unless the cache has it, and returns the path of the program. */
export const installNode = (major: number, platform: 'native' | 'win-64' = 'native'): string => {
  const folder = join(cache, `node-${major}-${platform}`)
  const node = join(folder, platform === 'win-64' || process.platform === 'win32' ? 'node.exe' : 'bin/node')
  if (existsSync(folder)) return node
  if (!succeeds('micromamba', '--version')) {
    const alternative = platform === 'native' ? `, or set NODE_${major} to the path of that Node` : ''
    throw new Error(`Install micromamba, which downloads Node ${major} from conda-forge${alternative}.`)
  }

  // Several tests may install at once, and a download may be interrupted. So only a complete installation gets the link.
  const ownFolder = `${folder}-${process.pid}`
  const flags = ['--override-channels', '-c', 'conda-forge', ...(platform === 'native' ? [] : ['--platform', platform])]
  try {
    execaSync('micromamba', ['create', '-qy', '-p', ownFolder, ...flags, `nodejs=${major}`])
    symlinkSync(ownFolder, folder, 'junction')
  } catch (error) {
    rmSync(ownFolder, { recursive: true, force: true })
    if (!existsSync(folder)) throw error
  }
  return node
}

/** The path of a Node that has reported this major version. The first call may download it. */
export const nodeOf = (major: number): string => {
  const isWanted = (version: string): boolean => version.startsWith(`v${major}.`)
  const variable = `NODE_${major}`
  const node = process.env[variable] ?? (isWanted(process.version) ? process.execPath : installNode(major))
  const { failed, stdout } = execaSync(node, ['--version'], { reject: false })
  if (!failed && isWanted(stdout)) return node
  const problem = failed ? 'does not run' : `reports ${stdout}`
  throw new Error(`"${node}" ${problem}. Set ${variable} to the absolute path of the program of Node ${major}.`)
}

/** The path of a Node that has `node:sqlite`, which Node 20 lacks. */
export const nodeWithSqlite = (): string => (isBuiltin('node:sqlite') ? process.execPath : nodeOf(22))
