// The package bundles nssocket and its two dependencies, with four expressions changed that fail or warn in a bundle. The build, Jest
// and the child processes of the tests load the three files through this module, so the tests run the code of the package.
const patches = {
  // webpack offers AMD. In that branch eventemitter2 exports something else, and nssocket throws as it loads.
  'eventemitter2/lib/eventemitter2.js': { "typeof define === 'function' && define.amd": 'false' },
  // Node prints a warning when code outside node_modules calls the deprecated `Buffer()`.
  'nssocket/lib/nssocket.js': { 'message = Buffer(': 'message = Buffer.from(' },
  'lazy/lazy.js': {
    'new Buffer(chunk)': 'Buffer.from(chunk)',
    'new Buffer(finalBufferLength)': 'Buffer.allocUnsafe(finalBufferLength)', // the next lines fill all of it
  },
}

/** The patched files, below node_modules. */
exports.files = Object.keys(patches)

/** Returns the patched code of a file, or `undefined` if it has no patch. Jest calls a transformer by this name. */
exports.process = (code, path) => {
  const replacements = patches[path.replaceAll('\\', '/').split('/node_modules/').at(-1)]
  if (replacements === undefined) return undefined
  for (const [before, after] of Object.entries(replacements)) {
    if (!code.includes(before)) throw new Error(`${path} no longer contains: ${before}`)
    code = code.replace(before, after)
  }
  return { code }
}

/** Jest keeps a transformed file for as long as this text stays the same. */
exports.getCacheKey = (code) => require('node:crypto').hash('sha256', code + JSON.stringify(patches))
