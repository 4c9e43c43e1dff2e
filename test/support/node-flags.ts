import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

/** Node flags that apply the package's patches to nssocket. */
export const nssocketFlags = ['--require', join(__dirname, 'patch-nssocket.cjs')]

/** Node flags for running the TypeScript sources directly. */
export const sourceFlags = [...nssocketFlags, '--import', pathToFileURL(join(__dirname, 'bundle-on-load.mjs')).href]
