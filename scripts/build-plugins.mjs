// The three places where the package differs from the sources. Each is there so that an application can bundle the package.
import { join } from 'node:path'

const src = join(import.meta.dirname, '../src')

/** Puts the files of the dashboard into the code: a bundle has no folder from which to read them. */
export const embedDashboard = (files) => ({
  name: 'embed-dashboard',
  load(id) {
    if (id !== join(src, 'integrations/inspector/http/dashboard-files.ts')) return
    const encoded = Object.entries(files).map(([name, bytes]) => [name, bytes.toString('base64')])
    return `const files = new Map(${JSON.stringify(encoded)})
      export const dashboardFile = async (name) => Buffer.from(files.get(name), 'base64')`
  },
})

export const peerDependencyPrefix = '\0peer-dependency:'

/**
 * Loads each optional peer dependency through src/integrations/peer-dependencies.ts, which says what to install. Bundlers accept a
 * `require` of a missing package only directly inside `try`.
 */
export const guardPeerDependencies = (names) => ({
  name: 'guard-peer-dependencies',
  resolveId: {
    order: 'pre',
    handler(id, importer = '') {
      if (!names.includes(id) || !importer.startsWith(src) || /\.d\.[cm]?ts$/.test(importer)) return
      return peerDependencyPrefix + id
    },
  },
  load(id) {
    if (!id.startsWith(peerDependencyPrefix)) return
    const name = JSON.stringify(id.slice(peerDependencyPrefix.length))
    return `const { checkVersion, loadError } = require(${JSON.stringify(join(src, 'integrations/peer-dependencies.ts'))})
      let loaded
      try {
        loaded = require(${name})
      } catch (cause) {
        throw loadError(${name}, cause)
      }
      module.exports = checkVersion(${name}, loaded)`
  },
})

const nssocketPatches = {
  // webpack offers AMD. In that branch eventemitter2 exports something else, and nssocket throws as it loads.
  'eventemitter2/lib/eventemitter2.js': { "typeof define === 'function' && define.amd": 'false' },
  // Node prints a warning when code outside node_modules calls the deprecated `Buffer()`.
  'nssocket/lib/nssocket.js': { 'message = Buffer(': 'message = Buffer.from(' },
  'lazy/lazy.js': {
    'new Buffer(chunk)': 'Buffer.from(chunk)',
    'new Buffer(finalBufferLength)': 'Buffer.allocUnsafe(finalBufferLength)', // the next lines fill all of it
  },
}

/** Changes the four expressions of nssocket and its two dependencies that fail or warn in a bundle. */
export const patchNssocket = () => ({
  name: 'patch-nssocket',
  transform(code, id) {
    const patches = nssocketPatches[id.replaceAll('\\', '/').split('/node_modules/').at(-1)]
    if (patches === undefined) return
    return Object.entries(patches).reduce((patched, [before, after]) => {
      if (!patched.includes(before)) throw new Error(`${id} no longer contains: ${before}`)
      return patched.replace(before, after)
    }, code)
  },
})
