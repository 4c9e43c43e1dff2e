import { mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { install } from './install.js'

export interface WatchedProject {
  readonly folder: string
  /** The caller puts the package `grapevine-rx` here. */
  readonly libraryFolder: string
  remove(): void
}

/** Creates a temporary project with Vite, nodemon and the command line of NestJS. It also finds all packages of the repository. */
export const createWatchedProject = (): WatchedProject => {
  const parent = mkdtempSync(join(tmpdir(), 'grapevine-rx-watch-'))
  symlinkSync(resolve('node_modules'), join(parent, 'node_modules'), 'junction')
  const folder = join(parent, 'project')
  install('watchers', folder)
  // The command line brings its own RxJS, and the library would load it beside the one that NestJS loads.
  rmSync(join(folder, 'node_modules/rxjs'), { recursive: true })
  return {
    folder,
    libraryFolder: join(folder, 'node_modules/grapevine-rx'),
    remove: () => rmSync(parent, { recursive: true }),
  }
}
