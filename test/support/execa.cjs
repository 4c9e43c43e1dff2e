// Jest gives this module to every test that imports execa, which is ESM only. Node's own `require` loads it outside the sandbox:
// once for each worker, and only when a test starts a process.
const realProcess = require('node:vm').runInThisContext('process')
const nativeRequire = realProcess.getBuiltinModule('node:module').createRequire(module.filename)

module.exports = new Proxy({}, { get: (_, name) => nativeRequire('execa')[name] })
