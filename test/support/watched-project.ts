import { mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { install } from './install.js'

export interface WatchedProject {
  readonly folder: string
  /** Where the caller should install the `grapevine-rx` package. */
  readonly libraryFolder: string
  remove(): void
}

/** Creates a temporary project with Vite, nodemon and the NestJS CLI. It can also import the repository's packages. */
export const createWatchedProject = (): WatchedProject => {
  const parent = mkdtempSync(join(tmpdir(), 'grapevine-rx-watch-'))
  symlinkSync(resolve('node_modules'), join(parent, 'node_modules'), 'junction')
  const folder = join(parent, 'project')
  install('watchers', folder)
  // Remove the NestJS CLI's copy of RxJS, or the library and NestJS would load different copies.
  rmSync(join(folder, 'node_modules/rxjs'), { recursive: true })
  return {
    folder,
    libraryFolder: join(folder, 'node_modules/grapevine-rx'),
    remove: () => rmSync(parent, { recursive: true }),
  }
}
