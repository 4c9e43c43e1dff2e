// Compiles TypeScript and ES modules for Jest. Types are checked separately, by `npm run typecheck`.
const { join, sep } = require('node:path')

const swc = require('@swc/jest').createTransformer({
  swcrc: false,
  jsc: { parser: { syntax: 'typescript' }, target: 'es2022' },
  module: { type: 'commonjs' },
  sourceMaps: 'inline',
})

const sources = join(module.path, '../../src', sep)

/**
 * Replaces swc's export getters, which cost a call on every use, with plain properties. This is safe because `src` has
 * no import cycles and never reassigns an export.
 */
const plainExports = "\nmodule.exports = Object.defineProperty({ ...exports }, '__esModule', { value: true })\n"

exports.process = (source, path, options) => {
  const { code, map } = swc.process(source, path, options)
  return { code: path.startsWith(sources) ? code + plainExports : code, map }
}

exports.getCacheKey = (source, path, options) => swc.getCacheKey(source + plainExports, path, options)
