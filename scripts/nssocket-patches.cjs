// The package bundles nssocket and eventemitter2 with a few small patches. The build, Jest and the tests' child
// processes all load the two files through this module, so the tests run the same code that we ship.
const patches = {
  // Disable the AMD branch. webpack supports AMD, but that branch exports something different, which makes nssocket
  // throw on load.
  'eventemitter2/lib/eventemitter2.js': { "typeof define === 'function' && define.amd": 'false' },
  'nssocket/lib/nssocket.js': {
    // Node prints a warning when code outside node_modules calls the deprecated `Buffer()`.
    'message = Buffer(': 'message = Buffer.from(',
    // Bypass the `lazy` package. Our transport already passes one whole line at a time, so `lazy` would needlessly
    // rescan and copy it.
    "Lazy = require('lazy'),": '',
    'Lazy(sock)\n      .lines\n      .map(String)\n      .forEach(self._onData.bind(self));':
      "sock.on('data', (line) => self._onData(line.toString('utf8', 0, line.length - 1)));",
  },
}

/** The patched files' paths, relative to node_modules. */
exports.files = Object.keys(patches)

/** Returns a file's patched code, or `undefined` if it has no patch. Jest requires transformers to use this name. */
exports.process = (code, path) => {
  const replacements = patches[path.replaceAll('\\', '/').split('/node_modules/').at(-1)]
  if (replacements === undefined) return undefined
  for (const [before, after] of Object.entries(replacements)) {
    if (!code.includes(before)) throw new Error(`${path} no longer contains: ${before}`)
    code = code.replace(before, after)
  }
  return { code }
}

/** Returns the key under which Jest caches a transformed file. */
exports.getCacheKey = (code) => require('node:crypto').hash('sha256', code + JSON.stringify(patches))
