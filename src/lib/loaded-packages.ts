// Finds out which version of a framework is running, for frameworks that call us but that we don't import.
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, sep } from 'node:path'
import { type Dependency, isTooOld } from './oldest-versions.js'

/**
 * Returns a package's version if the process has loaded only outdated copies of it. We look at the loaded modules
 * because a monorepo or pnpm may have installed other versions too. A bundled package or an ES module isn't among
 * them, and is given the benefit of the doubt.
 */
export const outdatedVersionOf = (name: Dependency): string | undefined => {
  try {
    const versions = loadedFoldersOf(name).map(versionIn)
    return versions.every((version) => isTooOld(name, version)) ? versions[0] : undefined
  } catch {
    // The runtime may deny access, and a deployment may leave out `package.json`.
    return undefined
  }
}

const loadedFoldersOf = (name: Dependency): string[] => {
  const ending = join(sep, 'node_modules', name, sep)
  const files = Object.keys(createRequire(process.execPath).cache)
  const folderOf = (file: string): string => file.slice(0, file.lastIndexOf(ending) + ending.length)
  return [...new Set(files.filter((file) => file.includes(ending)).map(folderOf))]
}

const versionIn = (folder: string): string =>
  (JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as { readonly version: string }).version
