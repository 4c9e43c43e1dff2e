// Finds the other Node versions that some slow tests and checks need. CONTRIBUTING.md says where they come from.
import { existsSync, rmSync, symlinkSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { execaSync } from 'execa'
import { oldestBuilds, oldestRelease } from './oldest-versions.js'
import { succeeds } from './processes.js'

/**
 * The download cache. It's outside the repository so that it survives `npm ci`, and so that Node for Windows can't pick
 * up packages installed for Linux.
 */
export const cache = join(homedir(), '.cache/grapevine-rx')

/** A major version such as `26`, or an exact one such as `'26.0.0'`. */
type Version = number | string

const variableOf = (version: Version): string => `NODE_${String(version).replaceAll('.', '_')}`

/** Installs Node from conda-forge unless it's already cached, and returns the executable's path. */
export const installNode = (version: Version, platform: 'native' | 'win-64' = 'native'): string => {
  const folder = join(cache, `node-${version}-${platform}`)
  const node = join(folder, platform === 'win-64' || process.platform === 'win32' ? 'node.exe' : 'bin/node')
  if (existsSync(folder)) return node
  if (!succeeds('micromamba', '--version')) {
    const alternative = platform === 'native' ? `, or set ${variableOf(version)} to the path of that Node` : ''
    throw new Error(`Install micromamba, which downloads Node ${version} from conda-forge${alternative}.`)
  }

  // Tests may install concurrently and downloads can be interrupted, so install into a private folder and link to it
  // only once it's complete.
  const ownFolder = `${folder}-${process.pid}`
  const flags = ['--override-channels', '-c', 'conda-forge', ...(platform === 'native' ? [] : ['--platform', platform])]
  try {
    execaSync('micromamba', ['create', '-qy', '-p', ownFolder, ...flags, `nodejs=${version}`])
    symlinkSync(ownFolder, folder, 'junction')
  } catch (error) {
    rmSync(ownFolder, { recursive: true, force: true })
    if (!existsSync(folder)) throw error
  }
  return node
}

/** Returns the path of a Node executable with this version, after checking it. The first call may download it. */
export const nodeOf = (version: Version): string => {
  const isWanted = (found: string): boolean => `${found}.`.startsWith(`v${version}.`)
  const variable = variableOf(version)
  const node = process.env[variable] ?? (isWanted(process.version) ? process.execPath : installNode(version))
  const { failed, stdout } = execaSync(node, ['--version'], { reject: false })
  if (!failed && isWanted(stdout)) return node
  const problem = failed ? 'does not run' : `reports ${stdout}`
  throw new Error(`"${node}" ${problem}. Set ${variable} to the absolute path of the program of Node ${version}.`)
}

/** Returns the oldest Node that we support if its variable is set, and otherwise the closest one on conda-forge. */
export const oldestNode = (): string =>
  nodeOf(variableOf(oldestRelease('Node')) in process.env ? oldestRelease('Node') : oldestBuilds.Node)
