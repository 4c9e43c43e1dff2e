// Patches nssocket in child processes that run the sources, since Jest only transforms files in its own processes.
const Module = require('node:module')
const patches = require('../../scripts/nssocket-patches.cjs')

const compile = Module.prototype._compile
Module.prototype._compile = function (code, path, ...others) {
  return compile.call(this, patches.process(code, path)?.code ?? code, path, ...others)
}
