// The package bundles nssocket and eventemitter2, with a few expressions changed. The build, Jest and the child processes of the tests
// load the two files through this module, so the tests run the code of the package.
const patches = {
  // webpack offers AMD. In that branch eventemitter2 exports something else, and nssocket throws as it loads.
  'eventemitter2/lib/eventemitter2.js': { "typeof define === 'function' && define.amd": 'false' },
  'nssocket/lib/nssocket.js': {
    // Node prints a warning when code outside node_modules calls the deprecated `Buffer()`.
    'message = Buffer(': 'message = Buffer.from(',
    // The transport passes one whole line at a time. The package `lazy` would search each for its end again, and copy it.
    "Lazy = require('lazy'),": '',
    'Lazy(sock)\n      .lines\n      .map(String)\n      .forEach(self._onData.bind(self));':
      "sock.on('data', (line) => self._onData(line.toString('utf8', 0, line.length - 1)));",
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
