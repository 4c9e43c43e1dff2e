import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

/** With these flags Node loads nssocket with the patches of the package. */
export const nssocketFlags = ['--require', join(__dirname, 'patch-nssocket.cjs')]

/** With these flags Node runs the TypeScript sources. */
export const sourceFlags = [...nssocketFlags, '--import', pathToFileURL(join(__dirname, 'bundle-on-load.mjs')).href]
