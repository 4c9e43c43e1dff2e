// Jest substitutes this module for the generator behind `seededRandom`, so that SEED_SHIFT is added to every seed.
const { xoroshiro128plus } = require('../../node_modules/pure-rand/lib/generator/xoroshiro128plus.js')

// Read the variable on each call, because `useUnshiftedSeeds` changes it.
exports.xoroshiro128plus = (seed) => xoroshiro128plus(Number(seed) + Number(process.env.SEED_SHIFT ?? 0))
