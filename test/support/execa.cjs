// Jest substitutes this module for execa, which is ESM-only. It loads execa outside the sandbox with Node's own
// `require`, once per worker and only when a test starts a process.
const realProcess = require('node:vm').runInThisContext('process')
const nativeRequire = realProcess.getBuiltinModule('node:module').createRequire(module.filename)

module.exports = new Proxy({}, { get: (_, name) => nativeRequire('execa')[name] })
