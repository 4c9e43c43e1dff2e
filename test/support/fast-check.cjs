// Jest substitutes this module for fast-check. It fixes the seed, so that results depend only on the code.
// Set FAST_CHECK_SEED=123 to explore other inputs, or SEED_SHIFT to change the simulator's seeds too.
const fc = require(require.resolve('fast-check/package.json').replace('package.json', 'lib/fast-check.js'))

fc.configureGlobal({ seed: Number(process.env.FAST_CHECK_SEED ?? 1) + Number(process.env.SEED_SHIFT ?? 0) })
module.exports = fc
