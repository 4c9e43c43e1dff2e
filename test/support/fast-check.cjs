// Jest gives this module to every test that imports fast-check. The seed is fixed, so that a run passes or fails for its code alone.
// FAST_CHECK_SEED=123 explores other inputs.
const fc = require(require.resolve('fast-check/package.json').replace('package.json', 'lib/cjs/fast-check.js'))

fc.configureGlobal({ seed: Number(process.env.FAST_CHECK_SEED ?? 1) })
module.exports = fc
