// Jest substitutes this module for postgres.js, which is ESM-only. See execa.cjs.
const realProcess = require('node:vm').runInThisContext('process')
const nativeRequire = realProcess.getBuiltinModule('node:module').createRequire(module.filename)

module.exports = new Proxy({}, { get: (_, name) => nativeRequire('postgres')[name] })
